import * as assert from 'uvu/assert';
import { endpointsOf } from '../../../src/images/registry/endpoints.ts';
import { parseRegistries, parseRewrite, unmirroredHosts } from '../../../src/images/registry/registries-file.ts';
import { type Rewrite, rewritten } from '../../../src/images/registry/rewrites.ts';
import { test } from '../../support/uvu.ts';

test("rewrites follow Go's ReplaceAllString", () => {
  const cases = [
    ['(.*)', 'hub/$1', 'hub/team/app'],
    ['^(?P<owner>[a-z]+)/', '$owner-', 'team-app'],
    ['^(team)', `$\{1}s`, 'teams/app'],
    ['^(team)', 'x$1s', 'x/app'],
    ['a', 'o', 'teom/opp'],
    ['\\A([[:alpha:]]+)/(\\pL+)\\z', '$2/$1', 'app/team'],
    ['[[:^alnum:]]', '-', 'team-app'],
    ['\\Qm/\\E|\\Q.\\E', '', 'teaapp'],
    ['(?i)^(?:x|TE)((A)M)', '$2$1', 'aam/app'],
    ['(?U)^.+a', '', 'm/app'],
    ['^other', 'x', 'team/app'],
  ] as const;
  for (const [pattern, replacement, expected] of cases) {
    assert.is(rewritten('team/app', [parseRewrite(pattern, replacement) as Rewrite]), expected, pattern);
  }
});

test('credentials go only to the host that they name, after those of the pod', () => {
  const registries = parseRegistries(`
mirrors:
  docker.io: {endpoint: [a.example, "https://b.example/proxy/"]}
  quay.io:
configs:
  a.example: {auth: {username: ann, password: 012345}}
  registry-1.docker.io: {auth: {username: bob, password: x}}
  ghcr.io:
`);
  const ofPod = new Map([['docker.io', [{ username: 'pod', password: 'y' }]]]);
  const endpoints = endpointsOf('docker.io', { '*': ['https://any.example'] }, [], ofPod, registries);
  assert.equal(
    endpoints.map(({ api, credentials }) => [api, credentials?.password]),
    [
      ['https://a.example/v2', '012345'],
      ['https://b.example/proxy', undefined],
      ['https://registry-1.docker.io/v2', 'y'],
      ['https://registry-1.docker.io/v2', 'x'],
    ],
  );
});

test('the path of a mirror in the configuration stays a prefix unless it has /v2', () => {
  const urls = (base: string) => endpointsOf('r.example', { '*': [base] }, [], new Map()).map(({ api }) => api);
  assert.is(urls('https://m.example/hub')[0], 'https://m.example/hub/v2');
  assert.equal(urls('https://m.example/a/v2/b').slice(0, 2), ['https://m.example/a/v2/b/v2', 'https://m.example/a/v2/b']);
});

test('a mistake is named by its field, without the password', () => {
  const mistakes = {
    'configs:\n\ta: {}': 'tab',
    'configs:\u00a0{}\nmirrors: {}': 'non-breaking space',
    '```yaml\nmirrors: {}\n```': '```',
    'mirror: {}': 'unknown field "mirror"',
    'mirrors: {a: {endpoint: b}}': 'mirrors.a.endpoint',
    'mirrors: {a: {endpoint: ["https://u:hunter2@b"]}}': 'mirrors.a.endpoint[0]',
    'mirrors: {a: {rewrite: {"(": b}}}': 'mirrors.a.rewrite',
    'configs: {a: {auth: {password: hunter2}}}': 'configs.a.auth.password',
    'configs: {a: {tls: {cert_file: c}}}': 'configs.a.tls',
    'configs: {a: {auth: {password: "hunter2}}}': 'yaml',
    'configs: {a: {auth: {password: *hunter2}}}': 'yaml',
  };
  for (const [text, part] of Object.entries(mistakes)) {
    const isClear = ({ message }: Error) => message.toLowerCase().includes(part) && !message.includes('hunter2');
    assert.throws(() => parseRegistries(text), isClear, text);
  }
});

const endpointsBy = (text: string, domain = 'r.test') => endpointsOf(domain, {}, [], new Map(), parseRegistries(text));

test('_default is the wildcard, and the registry keeps its place among the endpoints', () => {
  const hosts = (mirrors: string) => endpointsBy(`mirrors: {${mirrors}}`).map(({ api }) => new URL(api).host);
  assert.equal(hosts('_default: {endpoint: [m.test]}'), ['m.test', 'r.test']);
  assert.equal(hosts('r.test: {endpoint: [r.test, m.test]}'), ['r.test', 'm.test', 'r.test']);
  assert.equal(hosts('r.test: {endpoint: [m.test, r.test], rewrite: {a: b}}'), ['m.test', 'r.test']);
});

test('a mirror finds its credentials and CA by its host as written', () => {
  for (const endpoint of ['https://m.test:443', 'http://m.test:80', 'https://M.test', 'https://[fd00:0::1]:443']) {
    const [first] = endpointsBy(`mirrors: {r.test: {endpoint: ["${endpoint}"]}}
configs: {"${endpoint.split('//')[1]}": {auth: {username: ann}, tls: {ca_file: /ca}}, m.test: {auth: {username: bob}}}`);
    assert.equal([first?.credentials?.username, first?.tls?.caFile], ['ann', '/ca'], endpoint);
  }
});

test("the entries for Docker Hub's names add up", () => {
  const text = 'configs: {registry-1.docker.io: {auth: {username: ann}}, docker.io: {tls: {insecure_skip_verify: on}}}';
  const [hub] = endpointsBy(text, 'docker.io');
  assert.equal([hub?.credentials?.username, hub?.tls?.skipVerify], ['ann', true]);
});

test('what k3s ignores is reported without passwords, and stops no pull', () => {
  const { configs, ignored } = parseRegistries(`
auths: {a.test: {username: ann}}
configs:
  "https://ann:hunter2@a.test": {tls: {insecure_skip_verify: true}}
  b.test: {auth: {username: ann, email: a@b.test, "password:hunter2": }}`);
  assert.equal([[...configs.keys()], ignored.length], [['b.test'], 4]);
  assert.not.match(ignored.join(), 'hunter2');
});

test('credentials under the wildcard are reported and sent nowhere', () => {
  const text = 'configs: {"*": {auth: {username: u, password: hunter2}}}';
  assert.equal(
    endpointsBy(text).map(({ credentials }) => credentials),
    [undefined],
  );

  const report = parseRegistries(text).ignored.join();
  assert.match(report, 'configs.*.auth');
  assert.not.match(report, 'hunter2');
});

test("a registry with its own settings does not use the wildcard's mirrors, which is reported", () => {
  const text = `mirrors: {"*": {endpoint: [m.test]}, listed.test: {endpoint: [m.test]}}
configs: {private.test: &own {auth: {username: ann}}, listed.test: *own, m.test: *own, empty.test: {}}`;
  const firstHost = (domain: string) => new URL(endpointsBy(text, domain)[0]!.api).host;

  assert.is(firstHost('private.test'), 'private.test');
  for (const domain of ['listed.test', 'empty.test', 'other.test']) assert.is(firstHost(domain), 'm.test', domain);
  assert.equal(unmirroredHosts(parseRegistries(text)), ['private.test']);
});

test.run();
