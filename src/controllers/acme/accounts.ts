/**
 * ACME accounts, as Secrets in kube-system. Each CA has one per challenge type: a CA remembers the names that an account has
 * proved, so with a shared one, any namespace could order by HTTP-01 what was granted to another for DNS-01.
 */
import { createPrivateKey, generateKeyPairSync, type KeyObject } from 'node:crypto';
import { SharedWork } from '../../lib/async/shared-work.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { bindingAnnotation, contactAnnotation, directoryAnnotation, usesDns } from '../../routing/ingress/acme.ts';
import { acmeNamespace, shortDigest, textIn } from '../../routing/ingress/acme-orders.ts';
import type { ControllerContext } from '../context.ts';
import { AcmeClient } from './client.ts';
import { bindingIn, directoryOf } from './plan.ts';
import { encoded, readSecret } from './secrets.ts';

/** Holds the account URL on the account's Secret. */
const accountAnnotation = 'kontiki.io/acme-account';

export const accountName = (directory: string, challenge: 'http-01' | 'dns-01'): string =>
  `acme-account-${shortDigest(directory)}${challenge === 'dns-01' ? '-dns' : ''}`;

const accountNameOf = (ownerClass: KubeObject) =>
  accountName(directoryOf(ownerClass), usesDns(ownerClass) ? 'dns-01' : 'http-01');

interface Account {
  name: string;
  key: KeyObject;
  url?: string | undefined;
}

/** Creates the key on first use. */
export async function accountOf({ client }: ControllerContext, ownerClass: KubeObject, signal: AbortSignal): Promise<Account> {
  const directory = directoryOf(ownerClass);
  const name = accountNameOf(ownerClass);
  const held = await readSecret(client, acmeNamespace, name, signal);
  if (held?.data?.key)
    return { name, key: createPrivateKey(textIn(held, 'key')), url: held.metadata.annotations?.[accountAnnotation] };

  const { privateKey: key } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  // Debian's lego cannot read PKCS #8.
  const data = { key: encoded(key.export({ type: 'sec1', format: 'pem' })) };
  const metadata = { name, annotations: { [directoryAnnotation]: directory } };
  await client.create(r.secrets, { metadata, type: 'Opaque', data }, { namespace: acmeNamespace, signal });
  return { name, key };
}

export class Accounts {
  readonly #context: ControllerContext;
  /** Concurrent orders share a registration, since its binding may be single-use. */
  readonly #registrations = new SharedWork<string>();

  constructor(context: ControllerContext) {
    this.#context = context;
  }

  /** Makes sure that the CA knows the account. Returns its URL. */
  register(ownerClass: KubeObject, signal: AbortSignal): Promise<string> {
    return this.#registrations.run(accountNameOf(ownerClass), signal, async (signal) =>
      this.#client(ownerClass, await accountOf(this.#context, ownerClass, signal)).register(signal),
    );
  }

  async clientOf(ownerClass: KubeObject, signal: AbortSignal): Promise<AcmeClient> {
    const account = await accountOf(this.#context, ownerClass, signal);
    return this.#client(ownerClass, { ...account, url: account.url ?? (await this.register(ownerClass, signal)) });
  }

  #client(ownerClass: KubeObject, { name, key, url }: Account): AcmeClient {
    const { client, clock } = this.#context;
    const { [contactAnnotation]: contact, [bindingAnnotation]: secret } = ownerClass.metadata.annotations ?? {};
    return new AcmeClient({
      directory: directoryOf(ownerClass),
      key,
      account: url,
      onAccount: async (address, signal) => {
        const metadata = { annotations: { [accountAnnotation]: address } };
        await client.patch(r.secrets, name, 'merge', { metadata }, { namespace: acmeNamespace, signal });
      },
      clock,
      contact,
      binding: async (signal) =>
        secret ? bindingIn(secret, await readSecret(client, acmeNamespace, secret, signal)) : undefined,
    });
  }
}
