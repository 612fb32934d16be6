/** The signed-in user, and the session's handover after a node failure. */

import { signal } from '@preact/signals';
import { sessionCodec } from '../../machinery/codecs.ts';
import { call, rejection, ServerFailure, signedIn } from './call.ts';
import { prepare } from './failover.ts';

export interface SessionUser {
  user: { name: string; groups: string[] };
  version: string;
  /** The origins of the nodes that serve the API. */
  nodes: string[];
  ownNamespaces: string[];
}

export const currentUser = signal<SessionUser | undefined>(undefined);

/** Reads the current user and renews the session. */
export async function readSession(): Promise<void> {
  try {
    currentUser.value = sessionCodec.decode<SessionUser>(await call('/ui/session'));
    signedIn.value = true;
    rejection.value = undefined;
    await prepare(currentUser.value.nodes);
  } catch (error) {
    if (!(error instanceof ServerFailure)) throw error;
    signedIn.value = false;
  }
}

/** ServerFailure when it is refused. */
export async function signIn(by: { code: string } | { token: string }): Promise<void> {
  await call('/ui/session', { method: 'POST', body: by });
  await readSession();
}

export async function signOut(): Promise<void> {
  await call('/ui/session', { method: 'DELETE' });
  currentUser.value = undefined;
  signedIn.value = false;
}

/**
 * The link from `kontiki ui` carries its code in the fragment, which browsers do not send. It is removed at once, so that it
 * stays out of the address bar and history. An OIDC provider's error arrives there, too.
 */
const handed = new URLSearchParams(location.hash.slice(1));
if (location.hash) history.replaceState(null, '', location.pathname + location.search);
export const codeInAddress = handed.get('code') ?? undefined;
export const refusal = handed.get('refused') ?? undefined;
/** Tasks that were running on the page of a failed node. */
export const handedTasks = handed.getAll('unfinished');
