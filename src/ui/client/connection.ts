/** Whether the dashboard's data is current. `heartbeat` and `reconnect` find it out, and every view obeys it. */
import { computed, signal } from '@preact/signals';

/** What the last heartbeat found. */
export const nodeState = signal<'live' | 'noQuorum' | 'noNode'>('live');

/** When the node last confirmed a read. Undefined: never, in this page. */
export const confirmedMs = signal<number | undefined>(undefined);

/** A stream that has ended, and has not been resumed yet. */
export interface Interruption {
  sinceMs: number;
  reason: string;
}

/** By stream, oldest first. */
export const interruptions = signal<ReadonlyMap<object, Interruption>>(new Map());

/** With the heartbeat's interval, this stays below the ten seconds in which stale data is shown as such. */
const resumeMs = 5_000;

/** The oldest interruption that has lasted while the node was healthy. */
export const lastingInterruption = computed(() =>
  [...interruptions.value.values()].find(({ sinceMs }) => (confirmedMs.value ?? 0) - sinceMs > resumeMs),
);

export const connection = computed(() =>
  nodeState.value === 'live' && lastingInterruption.value ? 'noUpdates' : nodeState.value,
);
export const isLive = computed(() => connection.value === 'live');

// An outage explains the interruptions until its end, and then all streams start again.
nodeState.subscribe(() => {
  interruptions.value = new Map();
});
