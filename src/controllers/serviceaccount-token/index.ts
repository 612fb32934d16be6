/**
 * Fills Secrets of type kubernetes.io/service-account-token with a token that is valid while the Secret exists, and deletes them
 * with their account. Reissues tokens when the signing key changes.
 */

import { requestAccountToken, signingKeyOf } from '../../machinery/client/account-tokens.ts';
import type { Secret, ServiceAccount } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { ifFound } from '../../machinery/values/status.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { deleteObject, queueController } from '../queue-controller.ts';

const type = 'kubernetes.io/service-account-token';
const nameAnnotation = 'kubernetes.io/service-account.name';
const uidAnnotation = 'kubernetes.io/service-account.uid';
/** The maximum token lifetime; deleting the Secret revokes the token. */
const tokenSeconds = 2 ** 32;

export function serviceAccountTokenController(context: ControllerContext): Controller {
  const { client, options } = context;
  const accounts = context.informer(r.serviceAccounts);
  const secrets = context.informer(r.secrets, { fieldSelector: `type=${type}` });
  const start = () => options.onCredentials?.(() => secrets.list().forEach(add));
  const controller = queueController(context, {
    name: 'serviceaccount-token',
    keysOf: r.secrets,
    concurrency: 2,
    reconcile,
    start,
  });
  const add = ({ metadata }: Secret) => controller.queue.add(`${metadata.namespace}/${metadata.name}`);
  secrets.onChange(({ object }) => add(object));
  accounts.onChange(({ object: { metadata } }) => {
    for (const secret of secrets.list()) {
      if (secret.metadata.namespace === metadata.namespace && accountOf(secret) === metadata.name) add(secret);
    }
  });

  async function reconcile(key: string, signal: AbortSignal): Promise<void> {
    const [namespace = '', name = ''] = key.split('/');
    const secret = secrets.get(namespace, name);
    if (!secret || secret.metadata.deletionTimestamp) return;

    const uid = secret.metadata.annotations?.[uidAnnotation];
    let account = accounts.get(namespace, accountOf(secret));
    // The cache of accounts may be behind that of Secrets.
    if (uid && account?.metadata.uid !== uid)
      account = await ifFound(client.get(r.serviceAccounts, accountOf(secret), { namespace, signal }));

    // The account was deleted, or another one has its name.
    if (uid && account?.metadata.uid !== uid) await ifFound(deleteObject(client, r.secrets, secret, { signal }));
    else if (account) await ifFound(fill(secret, account, namespace, signal));
  }

  async function fill(secret: Secret, account: ServiceAccount, namespace: string, signal: AbortSignal): Promise<void> {
    const { name, uid, annotations } = secret.metadata;
    const encoded = (text: string) => Buffer.from(text).toString('base64');
    const data: Record<string, string> = { ...secret.data, namespace: encoded(namespace) };
    const { rootCertificate, tokenKey } = options.credentials ?? {};
    if (rootCertificate) data['ca.crt'] = encoded(rootCertificate);
    const signer = signingKeyOf(Buffer.from(data.token ?? '', 'base64').toString());
    if (!data.token || (tokenKey !== undefined && signer !== tokenKey)) {
      const boundObjectRef = { apiVersion: 'v1', kind: 'Secret', name, uid };
      const spec = { audiences: [], expirationSeconds: tokenSeconds, boundObjectRef };
      const { token } = await requestAccountToken(client, { namespace, account: account.metadata.name, spec, signal });
      data.token = encoded(token);
    }
    const next = { ...annotations, [uidAnnotation]: account.metadata.uid ?? '' };
    if (sameJson(data, secret.data) && sameJson(next, annotations)) return;
    const metadata = { ...secret.metadata, annotations: next };
    await client.update(r.secrets, { ...secret, metadata, data }, { namespace, signal });
  }

  return controller;
}

function accountOf({ metadata }: Secret): string {
  return metadata.annotations?.[nameAnnotation] ?? '';
}
