/**
 * ACME accounts, as Secrets in kube-system. Each CA has one per challenge type: a CA remembers the names that an account has
 * proved, so with a shared one, any namespace could order by HTTP-01 what was granted to another for DNS-01.
 */
import { createPrivateKey, generateKeyPairSync, type KeyObject } from 'node:crypto';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { bindingAnnotation, contactAnnotation, directoryAnnotation, usesDns } from '../../routing/ingress/acme.ts';
import { acmeNamespace, shortDigest, textIn } from '../../routing/ingress/acme-orders.ts';
import type { ControllerContext } from '../context.ts';
import { AcmeClient } from './client.ts';
import { bindingIn } from './plan.ts';
import { encoded, readSecret } from './secrets.ts';

/** Holds the account URL on the account's Secret. */
const accountAnnotation = 'kontiki.io/acme-account';

export const directoryOf = ({ metadata }: KubeObject): string => metadata.annotations?.[directoryAnnotation] ?? '';

export const accountName = (directory: string, challenge: 'http-01' | 'dns-01'): string =>
  `acme-account-${shortDigest(directory)}${challenge === 'dns-01' ? '-dns' : ''}`;

interface Account {
  name: string;
  key: KeyObject;
  url?: string | undefined;
}

/** Creates the key on first use. */
export async function accountOf({ client }: ControllerContext, ownerClass: KubeObject, signal: AbortSignal): Promise<Account> {
  const directory = directoryOf(ownerClass);
  const name = accountName(directory, usesDns(ownerClass) ? 'dns-01' : 'http-01');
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

export async function acmeClientOf(context: ControllerContext, ownerClass: KubeObject, signal: AbortSignal): Promise<AcmeClient> {
  const { client, clock } = context;
  const { [contactAnnotation]: contact, [bindingAnnotation]: secret } = ownerClass.metadata.annotations ?? {};
  const { name, key, url } = await accountOf(context, ownerClass, signal);

  return new AcmeClient({
    directory: directoryOf(ownerClass),
    key,
    account: url,
    onAccount: async (address, signal) => {
      const metadata = { annotations: { [accountAnnotation]: address } };
      await client.patch(r.secrets, name, 'merge', { metadata }, { namespace: acmeNamespace, signal });
    },
    clock,
    ...(contact ? { contact } : {}),
    binding: async (signal) => (secret ? bindingIn(secret, await readSecret(client, acmeNamespace, secret, signal)) : undefined),
  });
}
