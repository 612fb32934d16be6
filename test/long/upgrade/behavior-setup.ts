/** What the cases of behaviors.ts need in and around a local cluster. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { bridgeAddress } from '../../../src/cli/lab/network.ts';
import { onPeer } from '../../../src/cli/lab/peers.ts';
import type { Lab } from '../../support/lab.ts';

export interface Target {
  lab: Lab;
  nodeName: string;
}

const subnet = bridgeAddress.replace(/\d+$/, '');
/** Further addresses of peer-2. Only the second is missing in NO_PROXY. Nothing listens on it. */
const mirrorIp = `${subnet}201`;
const webhookIp = `${subnet}202`;

export const privateRegistry = `${mirrorIp}:1`;
/** A second interface of peer-1, which only peer-2 reaches. */
export const outerIp = '10.98.0.1';
/** The firewall of peer-1 denies by default there, and has a rule for one of these. */
export const nodePorts = { unlisted: 30001, denied: 30002 };

/** The daemons' environment. */
export const proxyVariables = { HTTPS_PROXY: `http://${mirrorIp}:5000`, NO_PROXY: `127.0.0.1,${subnet}0/25,${mirrorIp}` };

/** Returns the configuration file for `dev up`. */
export function writeNodeFiles({ dir }: Lab): string {
  const registriesFile = join(dir, 'registries.yaml');
  const mirrors = { '*': { endpoint: [`http://${mirrorIp}:5000`] } };
  writeFileSync(
    registriesFile,
    JSON.stringify({ mirrors, configs: { [privateRegistry]: { auth: { username: 'a', password: 'b' } } } }),
  );

  const file = join(dir, 'config.yaml');
  writeFileSync(file, JSON.stringify({ agent: { registriesFile } }));
  return file;
}

export const apply = (lab: Lab, object: object, ...flags: string[]) =>
  lab.ok(['apply', '-f', '-', ...flags], { input: JSON.stringify(object) });

/** Returns the mirror's process, which the caller ends. */
export async function setUpBehaviors(lab: Lab, program: string): Promise<ChildProcess> {
  await addInterfaces(lab);
  await addObjects(lab);

  const peer = lab.state.peers[1]!;
  const archive = join(lab.dir, 'exported.tar');
  await lab.on('2', program, 'image', 'export', 'busybox:1', archive, '--config', peer.configFile);
  const command = [process.execPath, join(import.meta.dirname, 'mirror.ts'), archive, mirrorIp];
  const mirror = spawn('nsenter', onPeer(lab.state, peer, command), { stdio: ['ignore', 'pipe', 'inherit'] });
  await once(mirror.stdout, 'data', { signal: AbortSignal.timeout(60_000) });
  return mirror;
}

async function addInterfaces(lab: Lab): Promise<void> {
  const other = (await lab.on('2', 'ip', 'netns', 'identify')).trim();
  await lab.on('1', 'ip', 'link', 'add', 'eth1', 'type', 'veth', 'peer', 'name', 'eth1', 'netns', other);
  for (const peer of ['1', '2'])
    await lab.on(peer, 'sh', '-ec', `ip address add 10.98.0.${peer}/24 dev eth1; ip link set eth1 up`);
  for (const ip of [mirrorIp, webhookIp]) await lab.on('2', 'ip', 'address', 'add', `${ip}/32`, 'dev', 'lo');

  const chain = `chain input { type filter hook input priority 0; policy drop; iifname != "eth1" accept; tcp dport ${nodePorts.denied} drop; }`;
  await lab.on('1', 'nft', `table inet host { ${chain}; }`);
}

async function addObjects(lab: Lab): Promise<void> {
  await lab.ok(['create', 'rolebinding', 'editor', '--clusterrole=edit', '--user=editor']);

  const metadata = { name: 'app' };
  const ports = Object.entries(nodePorts).map(([name, port]) => ({ name, port, nodePort: port, targetPort: 8080 }));
  await apply(lab, {
    apiVersion: 'v1',
    kind: 'Service',
    metadata,
    spec: { type: 'NodePort', selector: { app: 'on-peer-1' }, ports },
  });

  const valuesSecrets = [{ name: 'values', keys: ['values'] }];
  await apply(lab, { apiVersion: 'helm.cattle.io/v1', kind: 'HelmChartConfig', metadata, spec: { valuesSecrets } });

  const webhook = {
    name: 'policy.example.test',
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
    clientConfig: { url: `https://${webhookIp}:1/` },
    rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['resourcequotas'] }],
  };
  await apply(lab, {
    apiVersion: 'admissionregistration.k8s.io/v1',
    kind: 'ValidatingWebhookConfiguration',
    metadata,
    webhooks: [webhook],
  });
}
