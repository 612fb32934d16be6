/** What `why` and the guide advise for a refused pull is applied with stock kubectl, and the pull must then succeed. */

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import * as assert from 'uvu/assert';
import { parseAllDocuments } from 'yaml';
import { ImagePuller } from '../../../src/agent/pods/containers/image-puller.ts';
import { createExecutor } from '../../../src/host/linux/executor/executor.ts';
import { createImageStore } from '../../../src/images/image-store.ts';
import { digestOf } from '../../../src/images/manifest.ts';
import { silentLogger as logger } from '../../../src/lib/logging/logger.ts';
import { systemClock as clock } from '../../../src/lib/time/clock.ts';
import { adviceText, type RegistryRemedyCode, type Remedy } from '../../../src/machinery/diagnosis/advice.ts';
import { type Finding, findingAnnotation } from '../../../src/machinery/diagnosis/findings.ts';
import type { ContainerStatus, Event, Pod, Secret } from '../../../src/machinery/kinds/types.ts';
import { stuckContainer } from '../../../src/why/pods/containers.ts';
import { kubectlHome } from '../../support/kubectl.ts';
import { until } from '../../support/until.ts';
import { test } from '../../support/uvu.ts';
import { testCa } from '../../unit/api/certificates.ts';
import { listeningApi } from '../../unit/api/listening.ts';
import { entry, hardLink, image as imageOf, layer } from './image-fixtures.ts';
import { hurriedClock, TestRegistry } from './test-registry.ts';

const { signal } = new AbortController();
const mediaType = 'application/vnd.oci.image.manifest.v1+json';
const described = (text: string) => ({ digest: digestOf(Buffer.from(text)), size: text.length });
const config = JSON.stringify({ rootfs: { type: 'layers', diff_ids: [] } });
const manifest = JSON.stringify({ schemaVersion: 2, mediaType, config: described(config), layers: [] });
const foreign = { ...described(manifest), mediaType, platform: { os: 'windows', architecture: 'amd64' } };

/** The repository's name says how it treats those without the password. */
const registry = createServer(({ url = '', headers }, response) => {
  const isKnown = [`Basic ${btoa('AWS:valid')}`, 'Bearer token'].includes(headers.authorization ?? '');
  if (url.includes('/foreign/')) return void response.end(JSON.stringify({ schemaVersion: 2, manifests: [foreign] }));
  if (isKnown)
    return void response.end(url.startsWith('/token') ? '{"token": "token"}' : url.includes('/blobs/') ? config : manifest);
  if (url.startsWith('/token') && !headers.authorization) return void response.end('{"token": "anonymous"}');
  if (url.includes('/limited/') && headers.authorization) return void response.writeHead(429, { 'retry-after': '600' }).end();

  const challenge = url.includes('/basic/') ? 'Basic realm="r"' : `Bearer realm="http://${headers.host}/token"`;
  response.writeHead(401, { 'www-authenticate': challenge }).end();
});

async function setUp() {
  await once(registry.listen(0, '127.0.0.1'), 'listening');
  const host = `127.0.0.1:${(registry.address() as AddressInfo).port}`;
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-advice-'));
  const executor = await createExecutor({ logger });
  const registriesFile = join(dir, 'registries.yaml');
  const settings = { insecureRegistries: [host], registriesFile };
  const images = await createImageStore({ dataDir: dir, executor, ...settings, logger, clock: hurriedClock });
  const api = await listeningApi();
  const home = await kubectlHome(api);
  const shell = async (script: string, env = {}) =>
    (await promisify(execFile)('sh', ['-ec', script], { cwd: dir, env: { ...home.env, ...env } })).stdout;

  /** Pulls for a new pod, from a repository of `registry` or by a whole name. Undefined if that succeeds. */
  async function failureOf(repository: string, secretNames: string[] = [], isOnNode = false) {
    const image = repository.includes('/') ? repository : `${host}/${repository}/app:1`;
    const { items } = (await api.request('/api/v1/namespaces/default/secrets')).json<{ items: Secret[] }>();
    const secret = (name: string) => items.find(({ metadata }) => metadata.name === name);
    let finding: Finding | undefined;
    const record = (...facts: unknown[]) => {
      finding ??= facts[5] as Finding | undefined;
    };
    const containers = [{ name: 'app', image, imagePullPolicy: 'Always' }];
    const spec = { containers, imagePullSecrets: secretNames.map((name) => ({ name })) };
    const pod = { metadata: { name: 'app', namespace: 'default' }, spec } as Pod;
    const puller = new ImagePuller({ readStandIn: async () => ({}), images, secret, events: { record }, clock });
    const waiting = await puller.ensure(pod, { reference: image, policy: 'Always' }, signal).then(
      () => undefined,
      ({ reason, message }) => ({ reason, message }),
    );
    if (!waiting || finding?.type !== 'image-not-pulled') return assert.is(waiting, undefined);

    const events = [{ metadata: { annotations: { [findingAnnotation]: JSON.stringify(finding) } } } as unknown as Event];
    const status = { name: 'app', image, state: { waiting } } as ContainerStatus;
    const { code, fix = '' } = stuckContainer(pod, status, { events, images: isOnNode ? [image] : [], nowMs: 0 });
    const advice: Partial<Remedy> = typeof fix === 'string' ? {} : fix;
    return { finding, code, advice, fix: adviceText(fix) };
  }

  /** `name`: of a new secret, which a request leaves to the user. */
  function apply({ command = 'false' }: Partial<Remedy> = {}, name?: string) {
    return shell(name ? command.replace('NAME', name) : command, { REGISTRY_USER: 'AWS', REGISTRY_PASSWORD: 'valid' });
  }

  async function close() {
    registry.close().closeAllConnections();
    await Promise.all([home.close(), api.close(), executor.close()]);
    rmSync(dir, { recursive: true });
  }
  return { host, dir, registriesFile, images, api, shell, failureOf, apply, close };
}

let world: Awaited<ReturnType<typeof setUp>>;
test.before(async () => {
  world = await setUp();
});
test.after(() => world.close());

/** The compiler demands each kind of fix here, and the last test that one has been applied. */
const applied: Record<RegistryRemedyCode, boolean> = {
  'create-pull-secret': false,
  'renew-pull-secret': false,
  'trust-registry': false,
};

function remedyIn(failure: Awaited<ReturnType<typeof world.failureOf>>, code: RegistryRemedyCode): Partial<Remedy> {
  const advice = failure ? failure.advice : {};
  assert.is(advice.code, code);
  applied[code] = true;
  return advice;
}

const create = (name: string, server: string, password: string) =>
  world.shell(
    `kubectl create secret docker-registry ${name} --docker-server=${server} --docker-username=AWS --docker-password=${password}`,
  );

test('a pod without the right secret is not sent to the copy on its node, and the command for an expired one works', async () => {
  const { host, failureOf, apply } = world;
  await create('valid', host, 'valid');
  await create('expired', `http://${host}`, 'outdated');
  assert.is(await failureOf('basic', ['valid']), undefined);

  const anonymous = await failureOf('basic', [], true);
  assert.is(anonymous?.finding.isCopyPrivate, true);
  assert.not.match(anonymous?.fix ?? '', 'IfNotPresent');

  assert.is((await failureOf('tokens', ['expired']))?.finding.refusal, 'denied');
  await apply(remedyIn(await failureOf('basic', ['expired'], true), 'renew-pull-secret'));
  assert.is(await failureOf('basic', ['expired']), undefined);
});

test('the commands for a missing and a mismatched secret work', async () => {
  const { failureOf, apply } = world;
  await apply(remedyIn(await failureOf('tokens', ['missing']), 'create-pull-secret'));
  assert.is(await failureOf('tokens', ['missing']), undefined);

  await create('portless', '127.0.0.1', 'valid');
  const mismatch = await failureOf('tokens', ['portless']);
  assert.equal(mismatch?.finding.secrets, [{ name: 'portless', fit: 'other-registry' }]);
  await apply(mismatch?.advice, 'added');
  assert.is(await failureOf('tokens', ['portless', 'added']), undefined);
});

test('a pull limit and a wrong architecture get their own fixes', async () => {
  const { failureOf, apply } = world;
  const limited = await failureOf('limited');
  assert.equal([limited?.finding.refusal, limited?.code], ['rate-limit', 'registry-unreachable'], 'the code of 1.2.0');
  await apply(limited?.advice, 'account');
  assert.is(await failureOf('limited', ['account']), undefined);

  const platform = await failureOf('foreign');
  assert.is(platform?.finding.refusal, 'platform');
  assert.match(platform?.fix ?? '', '--platform');
});

async function withRegistry(use: (other: TestRegistry, name: string) => Promise<void>): Promise<void> {
  const other = new TestRegistry();
  await other.start();
  await use(other, `${other.host}/team/app`).finally(() => other.stop());
}

test('a failing or damaged registry, a wrong tag and a broken image are not blamed on the pod', () =>
  withRegistry(async (other, name) => {
    const refusalOf = async (tag: string) => {
      const failure = await world.failureOf(`${name}:${tag}`, [], tag === '1');
      assert.not.match(failure?.fix ?? '', /IfNotPresent|imagePullSecrets|kubectl create secret/);
      return failure?.finding.refusal;
    };
    const serveBlobs = (status: number, body = '') => {
      other.before = ({ url }, response) => Boolean(url?.includes('/blobs/') && response.writeHead(status).end(body));
    };

    const lower = layer(entry('file', 'lower'));
    other.add('1', imageOf([lower]));
    assert.is(await refusalOf('1'), undefined);
    assert.is(await refusalOf('typo'), 'not-found');

    other.add('link', imageOf([lower, layer(hardLink('link', 'file'))]));
    assert.is(await refusalOf('link'), 'image-invalid');
    other.add('link', imageOf([lower, layer(entry('file', 'lower'), hardLink('link', 'file'))]));
    assert.is(await refusalOf('link'), undefined);

    other.add('1', imageOf([lower, layer(entry('file', 'moved'))]));
    serveBlobs(503);
    assert.is(await refusalOf('1'), 'failing');
    serveBlobs(200, 'other');
    assert.is(await refusalOf('1'), 'damaged');
    serveBlobs(404);
    assert.is(await refusalOf('1'), 'damaged');
  }));

test('the progress of a pull names the endpoint that it waits for, from its first request', () =>
  withRegistry(async (other, name) => {
    const built = imageOf([layer(entry('file', 'slow'))]);
    other.add('1', built);

    const steps: [(url: string) => boolean, hasSize: boolean][] = [
      [(url) => url.includes('/manifests/'), false],
      [(url) => url.includes('/blobs/') && !url.endsWith(built.id), true],
    ];
    for (const [isHeld, hasSize] of steps) {
      other.before = ({ url = '' }) => isHeld(url);
      const stop = new AbortController();
      const pulling = world.images.pull(`${name}:1`, undefined, stop.signal).catch(() => 'stopped');
      await until(() => {
        const { source, totalBytes } = world.images.progress(`${name}:1`) ?? {};
        return source === `http://${other.host}` && Boolean(totalBytes) === hasSize;
      });
      stop.abort();
      assert.is(await pulling, 'stopped');
    }
  }));

test('the setting that the fix for an untrusted CA prints works', async () => {
  const { dir, registriesFile, failureOf } = world;
  const issuer = await testCa();
  const server = createTlsServer(await issuer.issue('CN=registry', ['localhost']), ({ url }, response) =>
    response.end(url?.includes('/blobs/') ? config : manifest),
  );
  await once(server.listen(0, 'localhost'), 'listening');
  const host = `localhost:${(server.address() as AddressInfo).port}`;
  const configure = (text: string) => writeFileSync(registriesFile, text, { mode: 0o600 });

  try {
    // Without an entry, any certificate from localhost is accepted.
    writeFileSync(join(dir, 'other.crt'), (await testCa()).ca);
    configure(`configs: {"${host}": {tls: {ca_file: ${join(dir, 'other.crt')}}}}`);
    const failure = await failureOf(`${host}/app:1`);
    assert.is(failure?.finding.refusal, 'ca-untrusted');

    writeFileSync(join(dir, 'registry.crt'), issuer.ca);
    configure(String(remedyIn(failure, 'trust-registry').values?.setting).replace('FILE', join(dir, 'registry.crt')));
    assert.is(await failureOf(`${host}/app:1`), undefined);
  } finally {
    server.close().closeAllConnections();
  }
});

test("the guide's CronJob renews the secret for ECR with its own permissions", async () => {
  const { host, dir, api, shell, failureOf } = world;
  const guide = readFileSync('docs/user/private-registries.md', 'utf8');
  const [, manifests = '', commands = ''] = /```yaml\n(apiVersion.*?)```.*?```\n(.*?)```/s.exec(guide) ?? [];
  writeFileSync(join(dir, 'ecr.yaml'), manifests);
  await shell(commands);
  assert.is((await failureOf('basic', ['ecr']))?.finding.refusal, 'denied');

  const { serviceAccountName, containers } = parseAllDocuments(manifests).at(-1)!.toJS().spec.jobTemplate.spec.template.spec;
  await shell(`kubectl create token ${serviceAccountName} > token; printf default > namespace`);
  writeFileSync(join(dir, 'ca.crt'), api.issuer.ca);
  const script = containers[0].args[0]
    .replace('/var/run/secrets/kubernetes.io/serviceaccount', dir)
    .replace('kubernetes.default.svc', `127.0.0.1:${api.port}`);
  const renew = (aws: string) => shell(`aws() { ${aws}; }\n${script}`, { REGISTRY: host });

  await renew('echo valid');
  assert.is(await failureOf('basic', ['ecr']), undefined);
  assert.is(await renew('false').catch(({ code }) => code), 1);
  assert.is(await failureOf('basic', ['ecr']), undefined, 'a failed renewal keeps the password');
});

test('each kind of fix has been applied', () => assert.not.ok(Object.values(applied).includes(false)));

test.run();
