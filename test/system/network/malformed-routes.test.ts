/**
 * A team's malformed objects, stored past every schema, against a node's real Ingress server and the real `haproxy -c`. Another
 * team has the same objects intact.
 */
import { spawnSync } from 'node:child_process';
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import * as assert from 'uvu/assert';
import { Objects } from '../../../src/agent/pod-facts/objects.ts';
import { RouteReferences } from '../../../src/api/access/rbac/ingress-secrets.ts';
import { storedHostUses } from '../../../src/api/objects/stored-hosts.ts';
import type { Executor } from '../../../src/host/executor.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { Informer } from '../../../src/machinery/client/informer.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { IngressServer } from '../../../src/network/ingress/ingress-server.ts';
import { sliceIndex } from '../../../src/network/services/service-proxy.ts';
import { gatewayClasses } from '../../../src/routing/gateway/resources.ts';
import { kongClusterPlugins, kongConsumers, kongPlugins } from '../../../src/routing/kong/types.ts';
import { hostileTexts, malformed, malformedRuns, marker } from '../../support/malformed-objects.ts';
import { test } from '../../support/uvu.ts';
import { testCa } from '../../unit/api/certificates.ts';
import { type TestClient, testClient } from '../../unit/api/test-client.ts';
import { type TeamObject, teamObjects } from './team-routes.ts';

const root = mkdtempSync(join(tmpdir(), 'kontiki-routes-'));
/** Deep enough that the test sees a file which climbs out of it. */
const dataDir = join(root, 'a/b/node');
const proxyDir = join(dataDir, 'ingress');
let client: TestClient;
let odd: TeamObject[];
let calmLines: string[];

const putAll = async (objects: TeamObject[]) => {
  for (const { resource, object } of objects) await client.put(resource, object);
};

/** Kong's chart brings these. This one checks nothing. */
const definitionOf = ({ group, version, resource, kind, namespaced }: r.Resource) => ({
  metadata: { name: `${resource}.${group}` },
  spec: {
    ...{ group, names: { kind, plural: resource }, scope: namespaced ? 'Namespaced' : 'Cluster' },
    versions: [
      {
        name: version,
        served: true,
        storage: true,
        schema: { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } },
      },
    ],
  },
});

test.before(async () => {
  client = await testClient();
  for (const resource of [kongPlugins, kongClusterPlugins, kongConsumers]) {
    const definition = definitionOf(resource);
    const status = {
      acceptedNames: { ...definition.spec.names, singular: resource.kind.toLowerCase(), listKind: `${resource.kind}List` },
      conditions: [{ type: 'Established', status: 'True' }],
      storedVersions: ['v1'],
    };
    await client.createWithStatus(r.customResourceDefinitions, { ...definition, status } as never);
  }

  const annotations = { 'ingressclass.kubernetes.io/is-default-class': 'true' };
  await client.put(r.ingressClasses, { metadata: { name: 'kontiki', annotations }, spec: { controller: 'kontiki.io/ingress' } });
  await client.put(gatewayClasses, { metadata: { name: 'kontiki' }, spec: { controllerName: 'kontiki.io/gateway' } });

  const authority = await testCa();
  const tls = { ca: authority.ca, ...(await authority.issue('CN=test')) };
  await putAll(teamObjects('calm', 8_000, tls));
  odd = teamObjects('odd', 9_000, tls, 'calm');
  await putAll(odd);

  mkdirSync(dataDir, { recursive: true });
  await configure();
  calmLines = linesOf('calm');
});
test.after(() => rmSync(root, { recursive: true }));

/** Starts a node's Ingress server, and resolves once haproxy has accepted its first configuration. */
async function configure(): Promise<void> {
  const common = { client, clock: systemClock, random: seededRandom(1), logger: silentLogger };
  const services = new Informer({ ...common, resource: r.services });
  const slices = new Informer({ ...common, resource: r.endpointSlices });
  slices.addIndex(sliceIndex, () => []);

  const checked = Promise.withResolvers<void>();
  const stopping = new AbortController();
  const succeed = async () => ({ exitCode: 0, stdout: '', stderr: '' });
  const run = async (program: string, args: string[]) => {
    if (program !== 'haproxy') return succeed();
    const { status, stderr } = spawnSync(program, args, { encoding: 'utf8' });
    if (status === 0) checked.resolve();
    else checked.reject(new Error(stderr.slice(0, 2_000)));
    throw new Error('this test starts no proxy');
  };

  const server = new IngressServer({
    ...{ ...common, services, slices, objects: new Objects(common), dataDir, socket: join(dataDir, 's') },
    clusterRanges: () => [],
    ...{ topology: () => ({ nodeName: 'n1', zone: undefined }), labels: () => ({}), setDatagrams: () => undefined },
    executor: { run, check: async () => '' } as unknown as Executor,
    ports: { claim: async (usable) => ({ usable: [...usable], taken: [] }), report: async () => undefined },
    setNames: () => undefined,
    warn: (_, message) => checked.reject(new Error(message)),
  });
  const ended = Promise.all([services, slices, server].map((one) => one.start(stopping.signal)));
  try {
    await checked.promise;
  } finally {
    stopping.abort(new Error('end of test'));
    await ended;
  }
}

const textOf = (file: string) => readFileSync(join(proxyDir, file), 'utf8');

/** What the configuration says about a team: its backends and user lists, and the lines that lead to them. */
function linesOf(team: string): string[] {
  const isOwn = new RegExp(`(\\.${team}\\.test|\\b${team}_)`);
  const sections = textOf('haproxy.cfg').split('\n\n');
  const own = sections.filter((section) => /^(backend|userlist) /.test(section) && isOwn.test(section.split('\n')[0]!));
  const frontends = sections.filter((section) => section.startsWith('frontend '));
  const lists = globSync('{prefix.map,exact.map,certificates-*.txt}', { cwd: proxyDir }).map(textOf);
  const lines = [...frontends, ...lists].flatMap((text) => text.split('\n'));
  return [...own.map((section) => section.trim()), ...lines.filter((line) => isOwn.test(line))].sort();
}

async function assertHarmless(objects: TeamObject[]): Promise<void> {
  try {
    await putAll(objects);
    await configure();
    assert.equal(linesOf('calm'), calmLines);

    const files = globSync('**', { cwd: root, withFileTypes: true }).filter((entry) => entry.isFile());
    const paths = files.map(({ parentPath, name }) => join(parentPath, name));
    const elsewhere = paths.filter(
      (path) => !/\/node\/(ingress\/[\w.-]+|ingress-(default\.pem|errors\.txt))$/.test(path) || path.includes(marker),
    );
    assert.equal(elsewhere, []);
    for (const path of paths) assert.not.match(readFileSync(path, 'utf8'), new RegExp(`^(.*# )?${marker}`, 'm'));

    // The API server reads the same objects for every team's writes, and to let nodes read their certificates.
    const references = new RouteReferences(client.store);
    assert.equal([references.has('secrets', 'calm', 'users'), references.has('secrets', 'calm', 'other')], [true, false]);
    references.forget();
    assert.ok(storedHostUses(client.store).some(({ host }) => host === 'blog.calm.test'));
  } finally {
    await putAll(
      odd.filter((one) =>
        objects.some(({ resource, object }) => resource === one.resource && object.metadata.name === one.object.metadata.name),
      ),
    );
  }
}

test('the intact objects of both teams are served', () => {
  const served = (team: string) => linesOf(team).join('\n');
  for (const team of ['calm', 'odd']) {
    for (const host of ['plain', 'guarded', 'browser', 'headers', 'chained', 'kong', 'blog', 'http', 'grpc', 'tls', 'more'])
      assert.match(served(team), `${host}.${team}.test`);
    assert.not.match(served(team), /deny_status 403$|status 50[03] .*No backend/m);
  }
});

const withSpec = (kind: string, change: object): TeamObject => {
  const { resource, object } = odd.find((one) => one.resource.kind === kind)!;
  return { resource, object: { ...object, spec: { ...(object as { spec?: object }).spec, ...change } } as never };
};
const rule = (match: string) => ({ routes: [{ match, services: [{ name: 'web', port: 80 }] }] });

const known: [string, string, object][] = [
  ['a Secret name that is a path', 'IngressRoute', { tls: { secretName: `cert/../../${marker}` } }],
  ['a Secret name with lines', 'IngressRoute', { tls: { secretName: `cert/../x\n# ${marker}\n#` }, ...rule('Path(`/`)') }],
  ['entry points that are no list', 'IngressRoute', { entryPoints: 'websecure' }],
  ['a URL in place of a host', 'IngressRoute', rule('Host(`https://www.blog.odd.test/a-longer-rule-has-priority`)')],
  ['a chain that names itself many times', 'Middleware', { chain: { middlewares: Array(20).fill({ name: 'chain' }) } }],
  ['a method name with lines', 'GRPCRoute', { rules: [{ matches: [{ method: { service: `a\n${marker}` } }] }] }],
];
for (const [name, kind, change] of known) test(`${name} harms no other team`, () => assertHarmless([withSpec(kind, change)]));

test('malformed objects of any kind harm no other team', async () => {
  const rules = hostileTexts.flatMap((text) => [
    `Host(\`${text}\`)`,
    ...['Path', 'PathPrefix', 'PathRegexp', 'Method', 'Query', 'ClientIP'].map(
      (name) => `Host(\`blog.odd.test\`) && ${name}(\`${text}\`)`,
    ),
    `Host(\`blog.odd.test\`) && Header(\`x-a\`, \`${text}\`)`,
  ]);
  const names = ['chain', 'alias', 'alias.odd.svc', 'cert', 'calm', 'calm/cert', 'if', '-f', '1500ms'];

  const objects = odd.map(({ resource, object }) => {
    const texts = resource.kind === 'IngressRoute' ? [...names, ...rules] : names;
    const keepsTypes = !resource.group.includes('.') || resource === r.ingresses;
    const damaged = malformed(object, { keepsTypes, texts }).map((one) => [{ resource, object: one }]);
    // The others need their Secrets and Services to be served at all.
    return fc.oneof({ arbitrary: fc.constant([]), weight: resource.group ? 1 : 8 }, { arbitrary: damaged, weight: 1 });
  });
  // One field among hundreds is seldom chosen, but this one names a file.
  const secretNames = fc.constantFrom(...hostileTexts.filter((text) => text.includes(marker)));
  const named = secretNames.map((text) => [withSpec('IngressRoute', { tls: { secretName: `cert${text}` } })]);

  await fc.assert(
    fc.property(
      fc.oneof({ arbitrary: fc.tuple(...objects).map((all) => all.flat()), weight: 3 }, { arbitrary: named, weight: 1 }),
      assertHarmless,
    ),
    // Shrinking would start hundreds of servers.
    { ...malformedRuns(40), endOnFailure: true },
  );
});

test.run();
