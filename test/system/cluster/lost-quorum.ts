/** The data path of the one surviving node, as a client in the nodes' network sees it. */
import * as assert from 'uvu/assert';
import { LabNetwork } from '../../../src/local-cluster/network.ts';
import { execute, type Lab } from '../../support/lab.ts';
import type { AddTest } from './lanes.ts';

const name = 'survivor';
/** Unused in the nodes' subnet. By their hashes, peer-3 announces the first and another node the second. */
const [ownIp, otherIp] = ['10.77.0.216', '10.77.0.211'];
const ingressIp = '10.77.0.3';

/** Each response needs cluster DNS and a cluster IP, under a NetworkPolicy. */
const server = `mkdir -p /www/cgi-bin; echo ok >/www/index.html
printf '#!/bin/sh\\necho; wget -qO- http://${name}-0:8080/' >/www/cgi-bin/get; busybox chmod +x /www/cgi-bin/get
exec httpd -f -p 8080 -h /www`;

const labels = { app: name };
const items = [
  {
    ...{ apiVersion: 'v1', kind: 'Pod', metadata: { name, labels } },
    spec: {
      nodeName: 'peer-3',
      terminationGracePeriodSeconds: 0,
      containers: [
        {
          name,
          image: 'busybox:1',
          command: ['sh', '-c', server],
          readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 1 },
        },
      ],
    },
  },
  {
    ...{ apiVersion: 'networking.k8s.io/v1', kind: 'NetworkPolicy', metadata: { name } },
    spec: { podSelector: { matchLabels: labels }, ingress: [{ ports: [{ port: 8080 }] }] },
  },
  {
    ...{ apiVersion: 'networking.k8s.io/v1', kind: 'Ingress', metadata: { name } },
    spec: { defaultBackend: { service: { name: `${name}-0`, port: { number: 8080 } } } },
  },
  ...[ownIp, otherIp].map((loadBalancerIP, index) => ({
    ...{ apiVersion: 'v1', kind: 'Service', metadata: { name: `${name}-${index}` } },
    spec: { type: 'LoadBalancer', loadBalancerIP, selector: labels, ports: [{ port: 8080 }] },
  })),
];

export function addLostQuorumTests(test: AddTest, lab: Lab): void {
  const onClient = (...command: string[]) => execute('nsenter', [`--net=${new LabNetwork(lab.state.id).bridgeFile}`, ...command]);
  const setPool = (addresses: string[]) =>
    lab.ok([
      'patch',
      'clustersettings',
      'cluster',
      '--type=merge',
      '-p',
      JSON.stringify({ spec: { loadBalancer: { addresses } } }),
    ]);
  const announces = async (ip: string) => (await lab.on('3', 'ip', 'neighbour', 'show', 'proxy')).includes(ip);

  async function responds(ip: string): Promise<boolean> {
    await onClient('ip', 'neighbour', 'flush', 'to', ip);
    const url = `http://${ip}:${ip === ingressIp ? 80 : 8080}/cgi-bin/get`;
    return (await onClient('busybox', 'wget', '-Y', 'off', '-qO-', url)).stdout === 'ok\n';
  }

  /** Waits for the condition. Each address must answer each time. */
  async function serveUntil(what: string, ips: readonly string[], holds: () => Promise<boolean>): Promise<void> {
    const failed: string[] = [];
    await lab.eventually(what, async () => {
      for (const ip of ips) if (!(await responds(ip))) failed.push(ip);
      return (await holds()) || undefined;
    });
    assert.equal(failed, [], what);
  }

  test('a node without quorum keeps serving, takes over load balancer IPs, and loses no request when it rejoins', async () => {
    const input = JSON.stringify({ apiVersion: 'v1', kind: 'List', items });
    await setPool([ownIp, otherIp]);
    await lab.ok(['apply', '-f', '-'], { input });
    for (const ip of [ownIp, otherIp, ingressIp]) await serveUntil(`an answer at ${ip}`, [], () => responds(ip));
    await serveUntil('the usual announcers', [], async () => (await announces(ownIp)) && !(await announces(otherIp)));

    // `dev kill` would leave their kernels answering.
    for (const port of ['p1', 'p2']) await onClient('ip', 'link', 'set', port, 'nomaster');
    try {
      await serveUntil('the takeover', [ownIp, ingressIp], () => announces(otherIp));
      assert.ok(await responds(otherIp));
      await serveUntil('the Service kubernetes without the lost nodes', [ownIp, ingressIp], async () => {
        const backends = await lab.on('3', 'nft', 'list', 'map', 'ip', 'kontiki', 'service_slots');
        return backends.match(/[\d.]+(?= \. 6443\b)/g)?.join() === ingressIp;
      });
    } finally {
      for (const port of ['p1', 'p2']) await onClient('ip', 'link', 'set', port, 'master', 'br0');
    }

    await serveUntil('the end of the conflict', [ingressIp], async () => !(await announces(otherIp)));
    const ready = ['wait', '--for=condition=Ready', 'nodes', '--all', '--timeout=0', '--request-timeout=2s'];
    await serveUntil('ready nodes', [ingressIp], async () => (await lab.kubectl(ready, { peer: 3 })).code === 0);
    for (const ip of [ownIp, otherIp]) await serveUntil(`an answer at ${ip}`, [ingressIp], () => responds(ip));

    await lab.ok(['delete', '-f', '-'], { input });
    await setPool([]);
  });
}
