/** Polls the node every few seconds for the session and the quorum. Only this changes the session and the node's state. */
import { isUnauthorized, ServerFailure } from './call.ts';
import { confirmedMs, nodeState } from './connection.ts';
import { draft } from './draft.ts';
import { failOverIfLost, prepareFailover } from './failover.ts';
import { type Handover, takeHandover, unseal } from './handover.ts';
import { kinds, readKinds } from './kinds.ts';
import {
  beginSignOut,
  currentUser,
  enter,
  finishSignOut,
  isSigningOut,
  leave,
  openSession,
  readSession,
  type SessionUser,
  signedOut,
} from './session.ts';
import { reportFailure, reportUnfinished } from './tasks.ts';

/** Together they stay below the ten seconds in which an outage is shown. The node waits 3 s for a quorum. */
const intervalMs = 2_000;
const timeoutMs = 6_000;
const hiddenIntervalMs = 30_000;

/** What the address has brought, until the node has said who is signed in. */
let handed: Handover | undefined;
let running: AbortController | undefined;
let timer: number | undefined;

export function startHeartbeat(): void {
  handed = takeHandover();
  document.addEventListener('visibilitychange', () => document.hidden || handed || void beat());
  void beat();
}

/** ServerFailure when the token is refused. */
export async function signIn(token: string): Promise<void> {
  await openSession({ token });
  await beat();
}

export function signOut(): Promise<void> {
  beginSignOut();
  return beat();
}

/** Cancels the previous one, whose response may be about an earlier session. */
async function beat(): Promise<void> {
  running?.abort();
  clearTimeout(timer);
  running = new AbortController();
  const { signal } = running;

  try {
    await check(AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]));
  } catch (error) {
    if (signal.aborted) return;
    nodeState.value = error instanceof ServerFailure && error.code === 503 ? 'noQuorum' : 'noNode';
    if (isSigningOut()) leave({ isUnconfirmed: true });
    else if (!(error instanceof ServerFailure)) await failOverIfLost(currentUser.value?.signIn?.handoverKey);
  }

  if (!signal.aborted) timer = setTimeout(beat, document.hidden ? hiddenIntervalMs : intervalMs);
}

async function check(signal: AbortSignal): Promise<void> {
  if (isSigningOut()) {
    await finishSignOut(signal);
    leave({});
  }
  if (handed?.code !== undefined) await redeem(handed, handed.code);

  const { session, hasQuorum, refusal } = await readSession(signal);
  if (session && handed) await takeOver(handed, session);
  signal.throwIfAborted();

  nodeState.value = hasQuorum ? 'live' : 'noQuorum';
  if (hasQuorum) confirmedMs.value = Date.now();

  if (session) {
    enter(session);
    // The next heartbeat repeats what fails here, and reports an outage.
    if (kinds.value.length === 0) readKinds().catch(() => undefined);
    if (hasQuorum) await prepareFailover(session.nodes, signal).catch(() => undefined);
  } else if (!signedOut.value) {
    leave({ reason: handed?.refusal ?? refusal ?? (currentUser.value && 'Your session has ended.') });
  }
  handed = undefined;
}

/** Without a quorum it rejects, and the code stays for the next attempt. */
async function redeem(handover: Handover, code: string): Promise<void> {
  try {
    await openSession({ code });
  } catch (error) {
    if (!isUnauthorized(error)) throw error;
    handover.refusal = (error as Error).message;
  }
  handover.code = undefined;
}

async function takeOver({ refusal, unfinished, sealedDraft }: Handover, { user, signIn }: SessionUser): Promise<void> {
  if (refusal) reportFailure('Sign in', `${refusal}. You are still signed in as ${user.name}.`);
  reportUnfinished(unfinished);
  if (sealedDraft === undefined) return;

  try {
    draft.value = await unseal(sealedDraft, signIn?.handoverKey ?? '');
  } catch {
    reportFailure('Unsaved text', 'It belongs to another sign-in, and cannot be restored.');
  }
}
