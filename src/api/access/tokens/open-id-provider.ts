/** The current OIDC provider. It can be replaced at run time; from then on only the new provider's tokens are valid. */

import type { OpenIdSettings } from '../../../machinery/settings/open-id.ts';
import type { User } from '../../requests/user.ts';
import type { Refusal } from './id-token-claims.ts';
import { OpenId, type OpenIdContext } from './open-id.ts';
import { OpenIdFlow } from './open-id-flow.ts';

export class OpenIdProvider {
  readonly #around: OpenIdContext;
  #now: { openId: OpenId; flow: OpenIdFlow } | undefined;

  constructor(settings: OpenIdSettings | undefined, around: OpenIdContext) {
    this.#around = around;
    this.use(settings);
  }

  /** Undefined disables OIDC. */
  use(settings: OpenIdSettings | undefined): void {
    const openId = settings && new OpenId(settings, this.#around);
    this.#now = openId && { openId, flow: new OpenIdFlow(openId) };
  }

  get flow(): OpenIdFlow | undefined {
    return this.#now?.flow;
  }

  async userOf(token: string): Promise<User | Refusal | undefined> {
    return this.#now?.openId.userOf(token);
  }
}
