import { amountText } from '../machinery/values/words.ts';

/** The compressed bytes of the layers that the node lacks. */
export interface PullProgress {
  arrivedBytes: number;
  /** 0: unknown. */
  totalBytes: number;
}

/** `300 MiB of 1.2 GiB received`. */
export function pullProgressText({ arrivedBytes, totalBytes }: PullProgress): string {
  const total = totalBytes > 0 ? ` of ${amountText('storage', totalBytes)}` : '';
  const rest = totalBytes > 0 && arrivedBytes >= totalBytes ? ', and being unpacked' : '';
  return `${amountText('storage', arrivedBytes)}${total} received${rest}`;
}
