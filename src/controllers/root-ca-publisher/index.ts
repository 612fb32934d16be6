/** Publishes the API's CA to pods in a ConfigMap in every namespace. */

import * as r from '../../machinery/resources.ts';
import { sameJson } from '../../machinery/same-json.ts';
import { unless } from '../../machinery/status.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { onCredentials, queueController } from '../queue-controller.ts';

const name = 'kube-root-ca.crt';
const concurrency = 2;
const annotations = {
  'kubernetes.io/description': 'The CA certificate for verifying the API server of this cluster. Managed automatically.',
};

export function rootCaPublisher(context: ControllerContext): Controller {
  const { client, namespaces, options } = context;
  const published = context.informer(r.configMaps, { fieldSelector: `metadata.name=${name}` });
  const start = onCredentials(context, () => {
    for (const { metadata } of namespaces.list()) controller.queue.add(metadata.name);
  });
  const controller = queueController(context, {
    name: 'root-ca-publisher',
    keysOf: r.namespaces,
    concurrency,
    reconcile,
    start,
  });
  namespaces.onChange(({ object }) => controller.queue.add(object.metadata.name));
  published.onChange(({ object }) => controller.queue.add(object.metadata.namespace ?? ''));

  async function reconcile(namespace: string, signal: AbortSignal): Promise<void> {
    const { rootCertificate } = options.credentials ?? {};
    const owner = namespaces.get(undefined, namespace);
    if (!rootCertificate || !owner || owner.metadata.deletionTimestamp || owner.status?.phase === 'Terminating') return;
    const data = { 'ca.crt': rootCertificate };
    const existing = published.get(namespace, name);
    if (existing) {
      if (!sameJson(existing.data, data)) await client.update(r.configMaps, { ...existing, data }, { signal });
      return;
    }
    await unless(
      'AlreadyExists',
      client.create(r.configMaps, { metadata: { name, namespace, annotations }, data }, { namespace, signal }),
    );
  }

  return controller;
}
