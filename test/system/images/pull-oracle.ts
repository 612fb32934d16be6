/**
 * Has containerd and an image store pull from a registry with each habit, and prints both outcomes as JSON. It needs network, mount
 * and PID namespaces of its own, in which it is the registries and the name server. The argument is an empty directory.
 */
import { execFile, spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import http, { type IncomingMessage, type ServerResponse } from 'node:http';
import https from 'node:https';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { createExecutor } from '../../../src/host/linux/executor/executor.ts';
import { Semaphore } from '../../../src/lib/async/semaphore.ts';
import { errorMessage } from '../../../src/lib/errors.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { isLongForm } from '../../support/long-form.ts';
import { untilWith } from '../../support/until.ts';
import { testCa } from '../../unit/api/certificates.ts';
import { type BuiltImage, image, layer, sha256 } from './image-fixtures.ts';
import { architecture, type Habit, habits, login, type Outcome, uniqueFile } from './registry-habits.ts';
import { SharingNodes } from './sharing-nodes.ts';
import { TestRegistry } from './test-registry.ts';

export type Outcomes = Record<string, Record<'containerd' | 'kontiki', { outcome: Outcome; detail?: string }>>;

/** One habit's registry. Its mirror, token service and storage are subdomains of `host`. */
interface Site {
  name: string;
  host: string;
  habit: Habit;
  content: TestRegistry;
  /** Unset until the habit begins. */
  active?: Habit;
}

const run = promisify(execFile);
const dir = process.argv[2]!;
const never = new AbortController().signal;
const deadAddress = '127.0.0.9';
const manifestType = 'application/vnd.oci.image.manifest.v1+json';
const indexType = 'application/vnd.oci.image.index.v1+json';

const sites: Site[] = Object.entries(habits)
  .filter(([, { isLong }]) => isLongForm || !isLong)
  .map(([name, habit], at) => ({ name, habit, host: `r${at}.test`, content: new TestRegistry() }));
const siteOf = (name: string) => sites.find(({ host }) => `.${name}`.endsWith(`.${host}`));
const ctr = (...words: string[]) => run('ctr', [`--address=${dir}/socket`, ...words], { maxBuffer: 2 ** 26 });

function write(path: string, content: string): string {
  writeFileSync(join(dir, path), content, { mode: 0o600 });
  return join(dir, path);
}

async function startNetwork(): Promise<void> {
  await run('ip', ['link', 'set', 'lo', 'up']);
  await run('nft', [`table ip dead { chain input { type filter hook input priority 0; ip daddr ${deadAddress} drop; }; }`]);
  await run('mount', ['--bind', write('resolv.conf', 'nameserver 127.0.0.1\noptions timeout:20\n'), '/etc/resolv.conf']);

  const server = createSocket('udp4').on('message', (query, from) => {
    const end = query.indexOf(0, 12);
    const name = query.toString('latin1', 13, end).replace(/[^\w-]/g, '.');
    const { mirror, lookupMs = 0 } = siteOf(name)?.active ?? {};
    const fault = name.startsWith('mirror.') ? mirror : undefined;
    const hasAddress = query.readUInt16BE(end + 1) === 1 && fault !== 'unresolved';

    const header = [query[0]!, query[1]!, 0x81, fault === 'unresolved' ? 0x82 : 0x80, 0, 1, 0, Number(hasAddress), 0, 0, 0, 0];
    const address = (fault === 'dead' ? deadAddress : '127.0.0.1').split('.').map(Number);
    const record = hasAddress ? [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, ...address] : [];
    const response = Buffer.from([...header, ...query.subarray(12, end + 5), ...record]);
    setTimeout(() => server.send(response, from.port, from.address), lookupMs);
  });
  await once(server.bind(53, '127.0.0.1'), 'listening');
}

async function serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const url = new URL(request.url!, `https://${request.headers.host}`);
  const { content, active } = siteOf(url.host)!;
  const wanted = url.pathname.split('/').at(-1)!;
  const tagged = content.tags.get(wanted);
  const body = tagged?.bytes ?? content.blobs.get(wanted) ?? Buffer.alloc(0);
  const type = tagged?.type ?? (url.pathname.includes('/manifests/') ? manifestType : 'application/octet-stream');
  const headers = { 'content-type': type, 'content-length': body.length, 'docker-content-digest': `sha256:${sha256(body)}` };

  // The pull after a tag has moved must look up the name and connect again.
  if (!active) response.setHeader('connection', 'close');
  const result = url.host.startsWith('mirror.') ? active?.mirror : active?.answer;
  if (typeof result === 'function' && (await result({ request, response, url, body, headers }))) return;
  response.writeHead(body.length > 0 ? 200 : 404, headers).end(body);
}

/** Returns the files that a client may trust. */
async function startRegistries(): Promise<Record<NonNullable<Habit['trusts']> | 'root', string>> {
  const root = await testCa();
  const issuer = await testCa(root);
  const { cert, key } = await issuer.issue(
    'CN=registry',
    sites.flatMap(({ host }) => [host, `*.${host}`]),
  );
  await once(https.createServer({ cert: `${cert}\n${issuer.ca}`, key }, serve).listen(443, '127.0.0.1'), 'listening');
  await once(http.createServer(serve).listen(80, '127.0.0.1'), 'listening');

  return {
    root: write('root.crt', root.ca),
    issuer: write('issuer.crt', issuer.ca),
    leaf: write('leaf.crt', cert),
    stranger: write('stranger.crt', (await testCa()).ca),
  };
}

/** Writes the same settings for both clients. Returns the path of registries.yaml. */
function configure(cas: Awaited<ReturnType<typeof startRegistries>>): string {
  const settings = { mirrors: {} as Record<string, object>, configs: {} as Record<string, object> };
  for (const { host, habit } of sites) {
    const ca = cas[habit.trusts ?? 'root'];
    const mirror = `https://mirror.${host}`;
    for (const name of [host, `mirror.${host}`]) settings.configs[name] = { tls: { ca_file: ca } };
    if (habit.mirror) settings.mirrors[host] = { endpoint: [mirror] };

    mkdirSync(join(dir, 'hosts', host), { recursive: true });
    const mirrored = habit.mirror ? `[host."${mirror}"]\ncapabilities = ["pull", "resolve"]\nca = "${ca}"\n` : '[host]\n';
    write(`hosts/${host}/hosts.toml`, `server = "https://${host}"\nca = "${ca}"\n${mirrored}`);
  }
  return write('registries.yaml', JSON.stringify(settings));
}

/** Moves the tag to the habit's image. Returns its id, and the digest of the tag. */
function publish(site: Site): { id: string; digest: string } {
  const { name, habit, content } = site;
  const file = uniqueFile(name);
  const built = habit.image?.(file) ?? image([layer(file)], {}, { architecture });
  const digest = content.add('1', built);
  if (habit.sha512 || habit.urls) return rewrite(site, built);
  if (!habit.index) return { id: built.id, digest };

  const other = content.add('other', image([layer(file)], {}, { architecture: 'wasm' }));
  const manifests = [other, digest].map((listed, at) => {
    return { mediaType: manifestType, digest: listed, size: content.blobs.get(listed)!.length, platform: habit.index![at] };
  });
  const bytes = Buffer.from(JSON.stringify({ schemaVersion: 2, mediaType: indexType, manifests }));
  content.tags.set('1', { bytes, type: indexType });
  content.tags.set(`sha256:${sha256(bytes)}`, { bytes, type: indexType });
  return { id: built.id, digest: `sha256:${sha256(bytes)}` };
}

/** Gives a published image of one layer the habit's digests and URLs. */
function rewrite({ host, habit, content }: Site, built: BuiltImage): { id: string; digest: string } {
  const store = (part: Habit['sha512'], bytes: Buffer) => {
    const algorithm = habit.sha512 === part ? 'sha512' : 'sha256';
    const digest = `${algorithm}:${hash(algorithm, bytes)}`;
    content.blobs.set(digest, bytes);
    return { digest, size: bytes.length };
  };
  const json = (value: object) => Buffer.from(JSON.stringify(value));

  const rootfs = { type: 'layers', diff_ids: [store('tar', built.layers[0]!).digest] };
  const config = json({ ...JSON.parse(String(built.config)), rootfs });
  const manifest = JSON.parse(String(content.tags.get('1')!.bytes));
  const [only] = manifest.layers;
  Object.assign(manifest.config, store('config', config));
  Object.assign(only, store('layer', content.blobs.get(only.digest)!), { urls: habit.urls?.(host, only.digest) });

  content.tags.set('1', { bytes: json(manifest), type: manifestType });
  return { id: `sha256:${sha256(config)}`, digest: store('manifest', json(manifest)).digest };
}

async function compare(site: Site): Promise<[string, Outcomes[string]]> {
  const { name, host, habit, content } = site;
  let reference = `${host}/team/app:1`;
  const pull = () => node.store.pull(reference, new Map(habit.hasLogin && [[host, [login]]]), never);
  if (habit.hasMoved) {
    content.add('1', image([layer(uniqueFile(`before ${name}`))], {}, { architecture }));
    await pull();
  }
  const { id, digest } = publish(site);
  if (habit.sha512 === 'manifest') reference += `@${digest}`;
  site.active = habit;

  const refused = (error: unknown) => ({ outcome: 'refused' as const, detail: errorMessage(error) });
  const user = habit.hasLogin ? [`--user=${login.username}:${login.password}`] : [];
  const theirs = ctr(`--namespace=${host}`, 'images', 'pull', `--hosts-dir=${dir}/hosts`, ...user, reference).then(
    ({ stdout }) => ({ outcome: stdout.includes(digest) ? ('pulled' as const) : ('wrong image' as const) }),
    refused,
  );
  const ours = pull().then((pulled) => {
    const detail = pulled.origin?.away;
    const outcome: Outcome = pulled.id === id ? 'pulled' : detail?.includes(`https://${host}`) ? 'unchecked' : 'wrong image';
    return { outcome, detail };
  }, refused);
  return [name, { containerd: await theirs, kontiki: await ours }];
}

// Nothing here needs to outlast the namespace, and containerd flushes each file.
await run('mount', ['-t', 'tmpfs', 'tmpfs', dir]);
process.env.TMPDIR = dir;
await startNetwork();
const registriesFile = configure(await startRegistries());

const disabled = ['grpc.v1.cri', 'internal.v1.opt', 'snapshotter.v1.aufs'].map((name) => `io.containerd.${name}`);
const config = write('containerd.toml', `version = 2\ndisabled_plugins = ${JSON.stringify(disabled)}\n`);
const flags = [`--config=${config}`, `--root=${dir}/root`, `--state=${dir}/state`, `--address=${dir}/socket`];
spawn('containerd', flags, { stdio: 'ignore' });
await untilWith({ ignoresErrors: true })(() => ctr('version'));

const nodes = new SharingNodes(await createExecutor({ logger: silentLogger }));
const node = await nodes.add('one', { insecureRegistries: [], registriesFile });
// The slow habits are listed last, and start first.
const slots = new Semaphore(8);
const outcomes: Outcomes = Object.fromEntries(
  await Promise.all(sites.toReversed().map((site) => slots.run(never, () => compare(site)))),
);
process.stdout.write(JSON.stringify(outcomes), () => process.exit());
