/**
 * Fails over to another node when the dashboard's node is lost. Each node is a separate origin that gets no cookie, so the
 * dashboard keeps a one-time code to sign in there.
 */
import { call } from './call.ts';
import { unfinished } from './tasks.ts';

const answerMs = 1_500;
/** Attempts on the current node before failing over. */
const attempts = { afterFailure: 2, always: 6 };

let nodes: readonly string[] = [];
let code: string | undefined;
let isProbing = false;
let held = false;

/** `known`: the origins of all nodes. Behind another address, such as a load balancer, that address handles failover. */
export async function prepare(known: readonly string[]): Promise<void> {
  nodes = known.includes(location.origin) ? known.filter((origin) => origin !== location.origin) : [];
  if (nodes.length > 0) code = (await call<{ code: string }>('/ui/codes', { method: 'POST' })).code;
}

/** Blocks failover while there are unsaved edits. */
export function hold(isWriting: boolean): void {
  held = isWriting;
}

/** Call it when a request gets no response, and periodically: a powered-off node resets no connection, but a busy one is slow. */
export async function failOverIfLost(why: keyof typeof attempts): Promise<void> {
  if (isProbing || held || code === undefined) return;
  isProbing = true;
  try {
    for (let attempt = 0; attempt < attempts[why]; attempt++) if (await isReachable(location.origin)) return;
    const next = await Promise.any(nodes.map(async (origin) => ((await isReachable(origin)) ? origin : Promise.reject())));
    const handed = new URLSearchParams([['code', code], ...unfinished().map((title) => ['unfinished', title])]);
    location.replace(`${next}${location.pathname}${location.search}#${handed}`);
  } catch {
    // No node responds: the page stays, and its lists keep retrying.
  } finally {
    isProbing = false;
  }
}

/** A cross-origin response is opaque, but proves that the node is reachable. */
async function isReachable(origin: string): Promise<boolean> {
  try {
    await fetch(`${origin}/livez`, { mode: 'no-cors', cache: 'no-store', signal: AbortSignal.timeout(answerMs) });
    return true;
  } catch {
    return false;
  }
}
