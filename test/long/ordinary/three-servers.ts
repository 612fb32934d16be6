/** A new user follows docs/user/three-servers.md: types each command as it stands, answers its requests, and does what the text says. */
import { writeFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import type { Finding } from '../../../src/doctor/finding.ts';
import { alertRecordCodec } from '../../../src/rpc/codecs.ts';
import type { AlertRecord } from '../../../src/rpc/messages/alerts.ts';
import { account } from '../../system/buckets/servers.ts';
import { blog, type Send } from './applications.ts';
import type { Cluster } from './cluster.ts';
import { eventually, say, shell } from './commands.ts';
import { request } from './http.ts';
import { addresses, heartbeatUrl, type Lan, pageHost, receiverUrl } from './lan.ts';
import type { Sighting } from './oracle/warnings.ts';
import { pageCommands, pageManifest } from './page.ts';
import { replicasInSync } from './steps/nodes.ts';

/** By the start of the command that asks. */
const responses: Record<string, string[]> = {
  'kontiki setup backups': [account.accessKeyId, account.secretAccessKey],
  'kontiki setup alerts': [receiverUrl, ''],
  'kontiki setup heartbeat': [heartbeatUrl],
};

const post = 1;
const sightingMs = 10_000;

/** Then it removes the page's application. Resolves with the moments at which the cluster was broken on purpose. */
export async function followPage(cluster: Cluster, lan: Lan): Promise<Sighting[]> {
  const send: Send = (path, options) =>
    request(`https://${addresses.ingress}${path}`, { ...options, ca: lan.ca, headers: { ...options?.headers, host: pageHost } });

  await prepare(cluster);
  for (const command of pageCommands) {
    await type(cluster, command);
    if (command.endsWith('apply -f blog.yaml')) await writePost(send);
  }
  await checkResult(cluster, lan);

  const sightings: Sighting[] = [{ timeMs: Date.now() }];
  const timer = setInterval(() => sightings.push({ timeMs: Date.now() }), sightingMs);
  try {
    await pullPlug(cluster, send);
    await cleanUp(cluster);
  } finally {
    clearInterval(timer);
  }

  // The month waits for alerts of its own.
  lan.notifications.length = 0;
  return sightings;
}

/** What the page's table asks for. */
async function prepare(cluster: Cluster): Promise<void> {
  const [first] = cluster.servers;
  writeFileSync('blog.yaml', pageManifest);
  for (const file of ['blog.yaml', 'tls.crt', 'tls.key', (await shell('command -v kubectl')).trim()]) first!.give(file);
  await first!.run('chmod +x kubectl; mv kubectl /usr/local/bin/');
}

async function type(cluster: Cluster, command: string): Promise<void> {
  const [, lines] = Object.entries(responses).find(([start]) => command.startsWith(start)) ?? [];
  say(`   $ ${command}`);
  console.log(await cluster.onNode(lines ? `${command} <<'END'\n${lines.join('\n')}\nEND` : command));
}

async function writePost(send: Send): Promise<void> {
  await eventually('the blog answers', () => send('/wp-admin/install.php'));
  await eventually('the set-up of the blog', () => blog.setUp!(send));
  await eventually('the post', () => blog.use(send, post));
}

async function checkResult(cluster: Cluster, { notifications }: Lan): Promise<void> {
  const findings: Finding[] = JSON.parse(await cluster.onNode('kontiki doctor -o json'));
  const checklist = findings.filter(({ about }) => about.startsWith('checklist'));
  assert.ok(checklist.length > 1 && checklist.every(({ state }) => state === 'good'), JSON.stringify(checklist));
  assert.ok(notifications.some(({ labels }) => labels.alertname === 'TestNotification'));

  const [point] = JSON.parse(await cluster.onNode('kontiki backup list -o json')).slice(-1);
  assert.ok(point.complete && point.lacks.length === 0 && point.volumes[0]?.backup, JSON.stringify(point));

  writeFileSync(cluster.admin.kubeconfig, await cluster.onNode('kontiki kubeconfig'), { mode: 0o600 });
  await cluster.onNode('kontiki access revoke ann --yes; rm .kube/config');
  await cluster.takeRecoveryKey();
}

/** The network cable, since the month needs this server back. The step `dead-node` cuts the power. */
async function pullPlug(cluster: Cluster, send: Send): Promise<void> {
  await replicasInSync({ cluster });
  const { name } = await cluster.serverOf('default', 'blog');

  await shell(`ip link set ${name} down`);
  say(`   ${name}, which runs the blog, is unplugged`);
  const posts = await eventually('the blog answers again', () => blog.numbers!(send));
  assert.ok(posts.includes(post), 'the post is lost');
  say('   the blog has its post');

  await shell(`ip link set ${name} up`);
  await eventually(`${name} is Ready`, () => cluster.admin.run(`kubectl wait --for=condition=Ready node/${name} --timeout=10s`));
  await replicasInSync({ cluster });
}

/** The month needs the disk space, and starts from a healthy cluster. */
async function cleanUp(cluster: Cluster): Promise<void> {
  const { admin } = cluster;
  await admin.run('kubectl delete -f blog.yaml; kubectl delete secret blog-tls');
  await eventually('the volume is deleted', async () => (await admin.list('/api/v1/persistentvolumes')).length === 0);
  await admin.run('kontiki volume purge --all --yes');
  for (const server of cluster.servers) await server.run('rm -f /usr/local/bin/kubectl; kontiki image prune --all');

  await eventually('no problem and no alert is left', async () => {
    const { troubles } = await admin.get<{ troubles: object[] }>('/kontiki/why?of=cluster&failures=false');
    const record = alertRecordCodec.decode<AlertRecord>(JSON.parse(await admin.run('kontiki alert list -o json')));
    const alerts = record.alerts.filter(({ endedMs }) => endedMs === undefined);
    assert.is(troubles.length + alerts.length, 0, JSON.stringify({ troubles, alerts }));
    return true;
  });
}
