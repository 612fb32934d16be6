/** Applying options of other controllers that have no effect returns a warning. */

import * as assert from 'uvu/assert';
import { test } from '../../../../support/uvu.ts';
import { listeningApi } from '../../listening.ts';

const paths: Record<string, string> = {
  Ingress: '/apis/networking.k8s.io/v1/namespaces/default/ingresses',
  IngressClass: '/apis/networking.k8s.io/v1/ingressclasses',
  Service: '/api/v1/namespaces/default/services',
  Deployment: '/apis/apps/v1/namespaces/default/deployments',
  CronJob: '/apis/batch/v1/namespaces/default/cronjobs',
};

/** Creates the objects in order and returns the warnings of each. */
async function warningsFor(...objects: { kind: string }[]): Promise<string[]> {
  const it = await listeningApi();
  try {
    const warnings = [];
    for (const object of objects) {
      const headers = { 'content-type': 'application/json' };
      const response = await it.request(paths[object.kind]!, { method: 'POST', headers, body: JSON.stringify(object) });
      assert.ok(response.code < 300, response.text);
      warnings.push(String(response.headers.warning ?? ''));
    }
    return warnings;
  } finally {
    await it.close();
  }
}

const ingressClass = (name: string, controller: string) => ({ kind: 'IngressClass', metadata: { name }, spec: { controller } });
const ingress = (name: string, ingressClassName: string, annotations: object) => ({
  kind: 'Ingress',
  metadata: { name, annotations },
  spec: { ingressClassName, defaultBackend: { service: { name: 'web', port: { number: 80 } } } },
});
const nginx = 'nginx.ingress.kubernetes.io';

test('annotations of an Ingress and of its Service, unless another controller serves it', async () => {
  const unknown = { [`${nginx}/load-balance`]: 'ewma', [`${nginx}/enable-cors`]: 'yes', [`${nginx}/use-regex`]: 'True' };
  const annotations = { 'konghq.com/retries': '3' };
  const [, ours, theirs, known, service] = await warningsFor(
    ingressClass('ours', 'kontiki.io/ingress'),
    ingress('a', 'ours', unknown),
    ingress('b', 'theirs', unknown),
    ingress('c', 'ours', { [`${nginx}/ssl-redirect`]: 'false' }),
    { kind: 'Service', metadata: { name: 'web', annotations }, spec: { ports: [{ port: 80 }] } } as never,
  );
  for (const name of ['load-balance', 'enable-cors']) assert.match(ours!, `${nginx}/${name}`);
  assert.not.match(ours!, 'use-regex');
  assert.equal([theirs, known], ['', '']);
  assert.match(service!, 'konghq.com/retries');
});

const template = (annotations: object, image = 'web:1', more = {}) => ({
  metadata: { labels: { app: 'a' }, annotations },
  spec: { containers: [{ name: 'a', image }], ...more },
});
const deployment = (name: string, annotations: object, pods = template({})) => ({
  kind: 'Deployment',
  metadata: { name, annotations },
  spec: { selector: { matchLabels: { app: 'a' } }, template: pods },
});

test('annotations of Reloader, until it runs itself', async () => {
  const auto = { 'reloader.stakater.com/auto': 'True' };
  const wrong = { 'reloader.stakater.com/auto': 'yes', 'secret.reloader.stakater.com/reload': 'a,b(' };
  const jobTemplate = { spec: { template: template({}, 'a', { restartPolicy: 'Never' }) } };
  const [good, bad, cronJob, , later] = await warningsFor(
    deployment('good', auto),
    deployment('bad', {}, template(wrong)),
    { kind: 'CronJob', metadata: { name: 'a', annotations: auto }, spec: { schedule: '@daily', jobTemplate } } as never,
    deployment('reloader', {}, template({}, 'stakater/reloader:v1')),
    deployment('later', wrong),
  );
  for (const name of Object.keys(wrong)) assert.match(bad!, name);
  assert.match(cronJob!, 'reloader.stakater.com/auto');
  assert.equal([good, later], ['', '']);
});

test('options of Multus', async () => {
  const networks = (selection: object) => ({ 'k8s.v1.cni.cncf.io/networks': JSON.stringify([selection]) });
  const [good, key, other] = await warningsFor(
    deployment('good', {}, template(networks({ name: 'lan', ips: ['10.0.0.1/24'], deviceID: '' }))),
    deployment('key', {}, template(networks({ name: 'lan', 'ipam-claim-reference': 'a' }))),
    deployment('other', {}, template({ 'v1.multus-cni.io/default-network': 'lan' })),
  );
  assert.is(good, '');
  assert.match(key!, 'ipam-claim-reference');
  assert.match(other!, 'v1.multus-cni.io/default-network');
});

test.run();
