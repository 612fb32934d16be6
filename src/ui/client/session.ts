/** The signed-in user. Whatever the page knows belongs to that user, and goes with them. */
import { batch, signal } from '@preact/signals';
import { sessionCodec } from '../../machinery/codecs.ts';
import { go } from '../router.ts';
import { call, isUnauthorized, ServerFailure } from './call.ts';
import { draft } from './draft.ts';
import { forgetSpareCode } from './failover.ts';
import { kinds } from './kinds.ts';
import { forgetLists } from './live.ts';
import { forgetPermissions } from './permissions.ts';
import { signOutKey } from './sign-out-key.ts';
import { dismiss, tasks } from './tasks.ts';

export interface SessionUser {
  user: { name: string; groups: string[] };
  version: string;
  /** The origins of the nodes that serve the API. */
  nodes: string[];
  ownNamespaces: string[];
  /** Missing if the browser has a client certificate instead of a session. */
  signIn?: { id: string; handoverKey: string };
}

export const currentUser = signal<SessionUser | undefined>(undefined);

/** Why nobody is signed in. Undefined while somebody is, and until the node has responded. */
export const signedOut = signal<{ reason?: string | undefined; isUnconfirmed?: boolean } | undefined>(undefined);

/** Long, since a code is spent even if its response is not awaited. */
const signInTimeoutMs = 30_000;

/** The user who has typed the draft, which outlives a session that expires. */
let author: string | undefined;

/** `session` is undefined if the node has refused it. */
export async function readSession(
  signal: AbortSignal,
): Promise<{ session?: SessionUser; hasQuorum: boolean; refusal?: string | undefined }> {
  try {
    const response = await call('/ui/session', { signal });
    const { hasQuorum = true, ...session } = sessionCodec.decode<SessionUser & { hasQuorum?: boolean }>(response);
    return { session, hasQuorum };
  } catch (error) {
    if (!isUnauthorized(error)) throw error;
    return { hasQuorum: true, refusal: detailOf(error) };
  }
}

/** Why the server has refused a credential, if it has said more than the status. */
export const detailOf = (error: unknown): string | undefined =>
  error instanceof ServerFailure && error.isBare ? undefined : (error as Error).message;

export function enter(session: SessionUser): void {
  const before = currentUser.value;
  if (JSON.stringify(session) === JSON.stringify(before)) return;

  batch(() => {
    // Another tab has replaced the cookie.
    if (before && before.user.name !== session.user.name) forgetUser();
    if (before?.signIn?.id !== session.signIn?.id) forgetSpareCode();
    if (author !== undefined && author !== session.user.name) draft.value = undefined;

    author = session.user.name;
    currentUser.value = session;
    signedOut.value = undefined;
  });
}

/** The draft and the address stay, for the user's next sign-in. */
export function leave(why: NonNullable<typeof signedOut.value>): void {
  batch(() => {
    forgetUser();
    signedOut.value = why;
  });
}

function forgetUser(): void {
  currentUser.value = undefined;
  kinds.value = [];
  for (const task of tasks.value) dismiss(task);
  forgetLists();
  forgetPermissions();
  forgetSpareCode();
}

/** Takes effect in this browser at once. `finishSignOut` tells the cluster. */
export function beginSignOut(): void {
  localStorage.setItem(signOutKey, currentUser.value?.signIn?.id ?? '');
  draft.value = undefined;
  leave({});
  go('/ui/', { replace: true });
}

export const isSigningOut = (): boolean => localStorage.getItem(signOutKey) !== null;

export async function finishSignOut(signal: AbortSignal): Promise<void> {
  const query = new URLSearchParams({ signIn: localStorage.getItem(signOutKey) ?? '' });
  await call(`/ui/session?${query}`, { method: 'DELETE', signal });
  localStorage.removeItem(signOutKey);
}

/** ServerFailure when it is refused. */
export async function openSession(by: { code: string } | { token: string }): Promise<void> {
  const signal = AbortSignal.timeout(signInTimeoutMs);
  if (isSigningOut()) await finishSignOut(signal);
  await call('/ui/session', { method: 'POST', body: by, signal });
}
