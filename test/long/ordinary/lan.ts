/**
 * The network around the cluster, with the services that a company has anyway: DNS, a CA, a registry, S3 and a receiver of alerts.
 * They run in this process's namespaces, and end with it. No route leads out.
 */
import { spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { existsSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import dns from 'dns-packet';
import { exampleAccount } from '../../support/registry.ts';
import { account, makeBucket } from '../../system/buckets/servers.ts';
import { type DebianImage, writeDebianImages } from '../applications/debian-images.ts';
import { cacheDir } from './binaries.ts';
import { eventually, shell } from './commands.ts';
import { images } from './images.ts';

/** As in docs/user/three-servers.md. */
export const addresses = { router: '10.0.0.254', api: '10.0.0.100', ingress: '10.0.0.200', pool: '10.0.0.200-10.0.0.210' };
export const registryHost = 'registry.example.test';
export const s3Endpoint = `http://${addresses.router}:9000`;
export const receiverUrl = `http://${addresses.router}:9093/alerts`;
export const heartbeatUrl = `http://${addresses.router}:9093/ping`;
export const pageHost = 'blog.example.com';
/** It stands in for Docker Hub, and needs no password. */
export const hub = { host: 'registry-1.docker.io', address: '10.0.0.253' };
/** The DNS server's A records. */
export const dnsRecords = new Map<string, readonly string[]>([
  [registryHost, [addresses.router]],
  [hub.host, [hub.address]],
]);
const nxDomain = 3;

/** An alert in Alertmanager's webhook format. */
export interface Notification {
  status: 'firing' | 'resolved';
  labels: Record<string, string>;
  annotations: Record<string, string>;
}

export interface Lan {
  /** It has signed tls.crt, in the working directory, for *.example.test and `pageHost`. */
  ca: string;
  notifications: Notification[];
}

export async function startLan(): Promise<Lan> {
  await startNetwork(images);
  await startS3();
  return { ca: readFileSync('ca.crt', 'utf8'), notifications: startReceiver() };
}

/** The bridge `lan`, the CA, DNS, and the registries with these images. */
export async function startNetwork(served: readonly DebianImage[]): Promise<void> {
  await shell(`ip link set lo up
    ip link add lan address 02:00:00:00:00:fe type bridge; ip address add ${addresses.router}/24 dev lan; ip link set lan up
    ip address add ${hub.address}/24 dev lan
    mkdir -p /run/netns; mount -t tmpfs netns /run/netns
    echo nameserver ${addresses.router} >resolv.conf; mount --bind resolv.conf /etc/resolv.conf

    new='openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90'
    $new -subj /CN=example -keyout ca.key -out ca.crt
    $new -subj /CN=example.test -keyout tls.key -out tls.crt -CA ca.crt -CAkey ca.key \\
      -addext 'subjectAltName=DNS:*.example.test,DNS:${pageHost},DNS:${hub.host}' -addext basicConstraints=CA:FALSE`);

  startDns();
  await startRegistry(served);
}

function startDns(): void {
  const socket = createSocket('udp4', (query, client) => {
    const { id, questions = [] } = dns.decode(query);
    const known = questions.filter(({ name }) => dnsRecords.has(name));
    const answers = known.flatMap(({ name, type }) =>
      type === 'A' ? dnsRecords.get(name)!.map((data) => ({ name, type, data })) : [],
    );
    const flags = dns.RECURSION_AVAILABLE | (known.length === 0 ? nxDomain : 0);
    socket.send(dns.encode({ type: 'response', id, flags, questions, answers }), client.port, client.address);
  });
  socket.bind(53, addresses.router);
}

function startServer(program: string, args: string[], env: NodeJS.ProcessEnv = {}): void {
  const log = openSync(`${program}.log`, 'a');
  spawn(program, args, { env: { ...process.env, ...env }, stdio: ['ignore', log, log] });
}

/** Its storage is cached, since compressing the layers takes minutes. */
async function startRegistry(served: readonly DebianImage[]): Promise<void> {
  const storage = join(cacheDir, 'registry');
  const config = {
    version: '0.1',
    storage: { filesystem: { rootdirectory: storage } },
    http: { addr: `${addresses.router}:443`, tls: { certificate: 'tls.crt', key: 'tls.key' } },
    auth: { htpasswd: { realm: 'example', path: 'accounts' } },
  };
  writeFileSync('accounts', exampleAccount.line);
  writeFileSync('registry.yaml', JSON.stringify(config));
  startServer('docker-registry', ['serve', 'registry.yaml']);
  await eventually('the registry', () => shell(`curl -sS --cacert ca.crt https://${registryHost}/v2/`));

  const open = { ...config, http: { ...config.http, addr: `${hub.address}:443` }, auth: undefined };
  writeFileSync('hub.yaml', JSON.stringify(open));
  startServer('docker-registry', ['serve', 'hub.yaml']);
  await eventually('the hub', () => shell(`curl -sSf --cacert ca.crt https://${hub.host}/v2/`));

  for (const image of served) {
    const [name = ''] = image.names;
    const stamp = join(storage, name.replace('/', '-'));
    const digest = hash('sha256', JSON.stringify(image));
    if (existsSync(stamp) && readFileSync(stamp, 'utf8') === digest) continue;

    await writeDebianImages(join(process.cwd(), 'image.tar'), [image]);
    const options = `--quiet --dest-creds ${exampleAccount.name}:${exampleAccount.password}`;
    await shell(`SSL_CERT_FILE=ca.crt skopeo copy ${options} docker-archive:image.tar docker://${registryHost}/${name}`);
    rmSync('image.tar');
    writeFileSync(stamp, digest);
  }
}

async function startS3(): Promise<void> {
  const env = { MINIO_ROOT_USER: account.accessKeyId, MINIO_ROOT_PASSWORD: account.secretAccessKey, MINIO_UPDATE: 'off' };
  startServer('minio', ['server', '--address', new URL(s3Endpoint).host, 's3'], env);
  await eventually('the bucket', () => makeBucket(s3Endpoint, 'backups', false).then(() => true));
}

function startReceiver(): Notification[] {
  const received: Notification[] = [];
  createServer(async (request, response) => {
    if (request.url === new URL(heartbeatUrl).pathname) return void response.end();

    const { alerts } = (await json(request)) as { alerts: Notification[] };
    received.push(...alerts);
    response.end();
  }).listen(Number(new URL(receiverUrl).port), addresses.router);
  return received;
}
