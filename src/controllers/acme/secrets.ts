/** Reads and writes the Secrets of certificates and of their orders. */
import type { Client } from '../../machinery/client/client.ts';
import { splitKey } from '../../machinery/client/informer.ts';
import type { KubeObject, Secret } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { quantityValue } from '../../machinery/values/quantity.ts';
import { ifFound } from '../../machinery/values/status.ts';
import { directoryAnnotation } from '../../routing/ingress/acme.ts';
import { acmeNamespace, type Issued, type Order, orderLabel, orderName } from '../../routing/ingress/acme-orders.ts';
import { hostsAnnotation } from './plan.ts';

export const encoded = (text: string | Buffer): string => Buffer.from(text).toString('base64');

export const readSecret = (client: Client, namespace: string, name: string, signal: AbortSignal): Promise<Secret | undefined> =>
  ifFound(client.get(r.secrets, name, { namespace, signal }));

/** The Secret in kube-system that an annotation of a class names. */
export async function secretOfClass(
  client: Client,
  { metadata }: KubeObject,
  annotation: string,
  signal: AbortSignal,
): Promise<Secret | undefined> {
  const name = metadata.annotations?.[annotation];
  return name ? readSecret(client, acmeNamespace, name, signal) : undefined;
}

/** The name of a ResourceQuota that has no room for `count` more Secrets. */
export async function fullQuota(
  client: Client,
  namespace: string,
  count: number,
  signal: AbortSignal,
): Promise<string | undefined> {
  for (const { metadata, spec, status } of (await client.list(r.resourceQuotas, { namespace, signal })).items) {
    for (const resource of ['secrets', 'count/secrets']) {
      const hard = spec?.hard?.[resource];
      if (hard === undefined) continue;

      // A new quota has no status yet.
      const used = status?.used?.[resource] ?? String((await client.list(r.secrets, { namespace, signal })).items.length);
      if (quantityValue(used) + count > quantityValue(hard)) return metadata.name;
    }
  }
  return undefined;
}

export async function writeOrder(client: Client, order: Order, signal: AbortSignal): Promise<void> {
  const name = orderName(order.target);
  const secret = { metadata: { name, labels: { [orderLabel]: '' } }, data: { order: encoded(JSON.stringify(order)) } };
  const options = { namespace: acmeNamespace, signal };

  const patched = await ifFound(client.patch(r.secrets, name, 'merge', secret, options));
  if (!patched) await client.create(r.secrets, secret, options);
}

/** Fails if the Secret is no longer `held`: a user may have put their own certificate there. */
export async function writeCertificate(
  client: Client,
  order: Order,
  issued: Issued,
  held: Secret | undefined,
  signal: AbortSignal,
): Promise<void> {
  const { namespace, name } = splitKey(order.target);
  const data = { 'tls.crt': encoded(issued.chain), 'tls.key': encoded(issued.key) };
  const annotations = { [hostsAnnotation]: order.hosts.join(','), [directoryAnnotation]: order.directory };

  if (held) {
    const metadata = { annotations, resourceVersion: held.metadata.resourceVersion };
    await client.patch(r.secrets, name, 'merge', { metadata, data }, { namespace, signal });
  } else {
    await client.create(r.secrets, { metadata: { name, annotations }, type: 'kubernetes.io/tls', data }, { namespace, signal });
  }
}
