/**
 * Fails over to another node when the dashboard's node is lost. Each node is a separate origin that gets no cookie, so the
 * dashboard keeps a one-time code to sign in there.
 */
import { call } from './call.ts';
import { draft } from './draft.ts';
import { fragmentOf, seal } from './handover.ts';
import { unfinished } from './tasks.ts';

const probeTimeoutMs = 1_500;
/** Probes of the current node before failing over: a busy one is slow, too. */
const attempts = 2;
/** A code is valid for 15 minutes. After `usableMs`, too little of that is left to risk a draft on it. */
const renewalMs = 5 * 60_000;
const usableMs = 10 * 60_000;
/** Browsers refuse longer addresses. The page of a longer draft stays on its node. */
const addressMax = 1_000_000;

/** All that the page has seen, since a node that shuts down first leaves the list. */
const nodes = new Set<string>();
let spare: { code: string; atMs: number } | undefined;

/** `origins`: those of the nodes. Behind another address, such as a load balancer, that address handles failover. */
export async function prepareFailover(origins: readonly string[], signal: AbortSignal): Promise<void> {
  for (const origin of origins) nodes.add(origin);
  if (!nodes.has(location.origin) || nodes.size === 1 || (spare && Date.now() - spare.atMs < renewalMs)) return;

  const { code } = await call<{ code: string }>('/ui/codes', { method: 'POST', signal });
  spare = { code, atMs: Date.now() };
}

export function forgetSpareCode(): void {
  spare = undefined;
}

/** Stays if no other node responds, or if the draft would be lost. */
export async function failOverIfLost(handoverKey: string | undefined): Promise<void> {
  const used = spare;
  const next = used && (await replacement());
  if (!next) return;

  const unsaved = draft.value;
  if (unsaved && (handoverKey === undefined || Date.now() - used.atMs > usableMs)) return;
  const sealedDraft = unsaved && handoverKey && (await seal(unsaved, handoverKey));
  const fragment = fragmentOf({ code: used.code, unfinished: unfinished(), sealedDraft });
  const address = `${next}${location.pathname}${location.search}${fragment}`;
  // The user may have signed out or typed meanwhile.
  if (spare !== used || draft.value !== unsaved || address.length > addressMax) return;

  forgetSpareCode();
  // The text is safe, so the browser need not ask before leaving.
  draft.value = undefined;
  location.replace(address);
}

/** Another node that responds, if this one does not. */
async function replacement(): Promise<string | undefined> {
  for (let attempt = 0; attempt < attempts; attempt++) if (await isReachable(location.origin)) return undefined;

  const others = [...nodes].filter((origin) => origin !== location.origin);
  const reachable = await Promise.all(others.map(isReachable));
  return others[reachable.indexOf(true)];
}

/** A cross-origin response is opaque, but proves that the node is reachable. */
async function isReachable(origin: string): Promise<boolean> {
  try {
    await fetch(`${origin}/livez`, { mode: 'no-cors', cache: 'no-store', signal: AbortSignal.timeout(probeTimeoutMs) });
    return true;
  } catch {
    return false;
  }
}
