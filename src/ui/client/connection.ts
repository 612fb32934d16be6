/** Whether the dashboard's data is current. `heartbeat` finds it out, and every view obeys it. */
import { computed, signal } from '@preact/signals';

export const connection = signal<'live' | 'noQuorum' | 'noNode'>('live');
export const isLive = computed(() => connection.value === 'live');

/** When the data was last known to be current. Undefined: never, in this page. */
export const confirmedMs = signal<number | undefined>(undefined);
