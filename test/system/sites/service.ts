/** A Service with a pod on every node, which responds with the node's name. */
import { pods } from '../../../src/machinery/resources/resources.ts';
import type { Sites } from '../../support/sites.ts';

const labels = { app: 'everywhere' };
const container = {
  name: 'web',
  image: 'busybox:test',
  command: ['sh', '-c', 'echo $NODE > /index.html; exec httpd -f -p 80 -h /'],
  env: [{ name: 'NODE', valueFrom: { fieldRef: { fieldPath: 'spec.nodeName' } } }],
};
const template = { metadata: { labels }, spec: { terminationGracePeriodSeconds: 0, containers: [container] } };
const metadata = { name: 'everywhere' };
const items = [
  { apiVersion: 'apps/v1', kind: 'DaemonSet', metadata, spec: { selector: { matchLabels: labels }, template } },
  { apiVersion: 'v1', kind: 'Service', metadata, spec: { selector: labels, ports: [{ port: 80 }] } },
];

/** Stops at the first failure. The endpoints of the API's own Service are node IPs, which other sites cannot reach. */
const requests = `set -e; for n in $(busybox seq 12); do
  busybox timeout 5 wget -qO- http://$EVERYWHERE/
  busybox timeout 5 busybox nc $KUBERNETES_SERVICE_HOST 443 -e true
done`;

/** The image `busybox:test` must be in the cluster. */
export async function createService(sites: Sites): Promise<void> {
  await sites.ok(['apply', '-f', '-'], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }) });
}

/** Resolves when the pod of each of these nodes gets responses from exactly these nodes, and reaches the API. */
export async function serviceAnswers(sites: Sites, nodes: readonly number[]): Promise<void> {
  const names = nodes.map((node) => `peer-${node}`).sort();
  const fromNode = (peer: number) =>
    sites.eventually(`the Service answers on node ${peer}`, async () => {
      const ip = await sites.ok(['get', 'service', 'everywhere', '-o', 'jsonpath={.spec.clusterIP}'], { peer });
      const selectors = { labelSelector: 'app=everywhere', fieldSelector: `spec.nodeName=peer-${peer}` };
      const [pod] = (await sites.request((client) => client.list(pods, selectors), peer)).items;
      const script = `EVERYWHERE=${ip}; ${requests}`;
      const text = await sites.ok(['exec', pod?.metadata.name ?? '', '--', 'sh', '-c', script], { peer });
      if ([...new Set(text.trim().split('\n'))].sort().join() !== names.join()) throw new Error(text);
      return true;
    });
  await Promise.all(nodes.map(fromNode));
}
