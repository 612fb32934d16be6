/** Checks whether this node supports user namespaces (`hostUsers: false`). */
import type { Pod } from '../../../../machinery/types.ts';
import type { Executor } from '../../../host/types.ts';
import { whyNoUserNamespaces } from '../../../host/user-namespaces.ts';
import { hasOwnUsers } from '../../../pod-facts/own-users.ts';
import type { Refusal } from '../refusal.ts';

/** Caches a successful check. A failed one is repeated, since the host may get fixed. */
export class UserNamespaceCheck {
  readonly #executor: Executor;
  readonly #folder: string;
  #works = false;
  /** The check in progress. */
  #test: Promise<string | undefined> | undefined;

  /** `folder` must be on the disk with images and volumes. */
  constructor(executor: Executor, folder: string) {
    this.#executor = executor;
    this.#folder = folder;
  }

  /** Why the pod cannot run here; undefined when it can, or does not need this. */
  async refusal(pod: Pod): Promise<Refusal | undefined> {
    if (!hasOwnUsers(pod) || this.#works) return undefined;
    this.#test ??= whyNoUserNamespaces(this.#executor, this.#folder).finally(() => {
      this.#test = undefined;
    });
    const why = await this.#test;
    this.#works = why === undefined;
    if (this.#works) return undefined;
    const message = `spec.hostUsers=false is not supported on this node: ${why}`;
    return { reason: 'UnsupportedOption', message };
  }
}
