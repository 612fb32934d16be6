import { amountText } from '../machinery/values/words.ts';

/** The compressed bytes of the layers that the node lacks. */
export interface PullProgress {
  arrivedBytes: number;
  /** 0: unknown. */
  totalBytes: number;
  /** The endpoint or node that it waits for, if any. */
  source?: string;
  /** Nothing has arrived since the previous report. */
  isStalled?: true;
}

/** `300 MiB of 1.2 GiB received`. */
export function pullProgressText({ arrivedBytes, totalBytes, source, isStalled }: PullProgress): string {
  if (source && totalBytes === 0 && arrivedBytes === 0) return `waiting for a response from ${source}`;

  const total = totalBytes > 0 ? ` of ${amountText('storage', totalBytes)}` : '';
  const received = `${amountText('storage', arrivedBytes)}${total} received`;

  if (totalBytes > 0 && arrivedBytes >= totalBytes) return `${received}, and being unpacked`;
  return isStalled ? `${received}, and no more data is arriving${source ? ` from ${source}` : ''}` : received;
}
