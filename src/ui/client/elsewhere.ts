/**
 * Fails over to another node when the dashboard's node is lost. Each node is a separate origin that gets no cookie, so the
 * dashboard keeps a one-time code to sign in there.
 */
import { call } from './call.ts';
import { unfinished } from './tasks.ts';

const answerMs = 1_500;
/** Attempts on the current node before failing over. */
const attempts = { afterFailure: 2, always: 6 };

let machines: readonly string[] = [];
let code: string | undefined;
let looking = false;
let held = false;

/** `known`: the origins of all nodes. Behind another address, such as a load balancer, that address handles failover. */
export async function prepare(known: readonly string[]): Promise<void> {
  machines = known.includes(location.origin) ? known.filter((origin) => origin !== location.origin) : [];
  if (machines.length > 0) code = (await call<{ code: string }>('/ui/codes', { method: 'POST' })).code;
}

/** Blocks failover while there are unsaved edits. */
export function hold(isWriting: boolean): void {
  held = isWriting;
}

/** Call it when a request gets no response, and periodically: a powered-off node resets no connection, but a busy one is slow. */
export async function moveIfLost(why: keyof typeof attempts): Promise<void> {
  if (looking || held || code === undefined) return;
  looking = true;
  try {
    for (let attempt = 0; attempt < attempts[why]; attempt++) if (await answers(location.origin)) return;
    const next = await Promise.any(machines.map(async (origin) => ((await answers(origin)) ? origin : Promise.reject())));
    const handed = new URLSearchParams([['code', code], ...unfinished().map((title) => ['unfinished', title])]);
    location.replace(`${next}${location.pathname}${location.search}#${handed}`);
  } catch {
    // No node responds: the page stays, and its lists keep retrying.
  } finally {
    looking = false;
  }
}

/** A cross-origin response is opaque, but proves that the node is reachable. */
async function answers(origin: string): Promise<boolean> {
  try {
    await fetch(`${origin}/livez`, { mode: 'no-cors', cache: 'no-store', signal: AbortSignal.timeout(answerMs) });
    return true;
  } catch {
    return false;
  }
}
