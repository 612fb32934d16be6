/** Both clusters have races, so a difference counts only if it repeats. A broken rule counts at once: a race is no excuse for it. */
import type { Pace } from './story.ts';

export interface Findings {
  /** A rule of Kontiki's own. */
  broken?: string;
  /** A difference from Kubernetes that no exception explains. */
  difference?: string;
}

/** Later attempts give a busy host more time. */
const paces: Pace[] = [
  { quietPolls: 6, timeoutMs: 35_000 },
  { quietPolls: 15, timeoutMs: 45_000 },
  { quietPolls: 30, timeoutMs: 60_000 },
];

export async function retryDifferences<T extends Findings>(
  attempt: (pace: Pace) => Promise<T>,
  onRetry: (difference: string) => void,
): Promise<T> {
  for (let index = 0; ; index++) {
    const result = await attempt(paces[index]!);
    if (result.broken || !result.difference || index === paces.length - 1) return result;
    onRetry(result.difference);
  }
}
