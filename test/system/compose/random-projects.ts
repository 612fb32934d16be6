/** Generates the files of a Compose project from a seed, with the spellings that loaders tend to get wrong. */
import { Document, Scalar, stringify, visit } from 'yaml';
import type { Random } from '../../../src/lib/random.ts';

export interface RandomProject {
  /** The content of each file, by its relative path. */
  files: Record<string, string>;
  environment: Record<string, string>;
}

/** `§` stands for a dollar sign, since the linter takes one before a brace for a forgotten template. */
const dollars = (text: string) => text.replaceAll('§', '$');
const list = (text: string) => dollars(text).split('|');

const variables = ['A', 'B', 'C', 'EMPTY', 'NONE'];
const references = list(
  '§A|§{B}|§{NONE}|§{EMPTY:-d}|§{EMPTY-d}|§{C:+p}|§{NONE:-§{A}}|§{NONE:-{x}}|§{NONE:-{}}|§{A:-a{b}|§{NONE-§§}|§§|§§§§|§§(A)|§(B)|§2b§12§Pg8|§|§{COMPOSE_PROJECT_NAME}',
);
const plain = list('a|Zz|0|é|😀| |  |\t|#| #|=|:|-|}|{|%|,|!|*|\u00a0');
const escapes = list('\\|\\\\|\\n|\\t|\\r|\\a|\\c|\\U|\\d+|\\§|\\0101|\\09|\\0377|\\\'|\\"|\'|"');
const scalars = list(
  '010|1.10|0x1F|True|false|yes|1_000|1e3|089|12345678.5|0.00001|+1|.5|1:30|12345678901234567890123|8080|~|2020-01-02',
);

export function randomProject(random: Random): RandomProject {
  const pick = <T>(items: readonly T[]): T => items[random.int(items.length)]!;
  const chance = (share: number) => random.float() < share;
  const some = <T>(make: () => T, most: number) => Array.from({ length: 1 + random.int(most) }, make);
  const of = (items: readonly string[], most = 3) => [...new Set(some(() => pick(items), most))];
  const text = (...pools: string[][]) => some(() => pick(pick(pools)), 4).join('');

  const envFile = () => {
    const line = () => {
      const name = pick([...variables.slice(0, 3), 'D', 'e.f', 'G-1']);
      const inner = (quote: string) =>
        text(
          plain,
          references,
          escapes.filter((one) => !['\\', quote].includes(one)),
          ['\n'],
        );
      const value = pick([
        () => `x${text(plain, references, escapes)}`,
        () => text(plain, references),
        () => `"${inner('"')}"${pick(['', ' # note', '#'])}`,
        () => `'${inner("'")}'`,
      ])();
      return chance(0.15)
        ? pick(['', '# A=1', '  ', name])
        : `${pick(['', '', 'export ', ' '])}${name}${pick(['=', '=', ' = ', ': '])}${value}`;
    };
    return `${chance(0.2) ? '\ufeff' : ''}${some(line, 6).join('\n')}\n`.replaceAll('\n', pick(['\n', '\n', '\r\n']));
  };
  const unquoted = (source: string) => `@@${source}@@`;
  const pairs = (names: string[], value: () => string) =>
    chance(0.5)
      ? of(names).map((name) => (chance(0.2) ? name : `${name}=${value()}`))
      : Object.fromEntries(of(names).map((name) => [name, chance(0.3) ? unquoted(pick(scalars)) : value()]));
  const words = list('a|-c|\'b c\'|"d \\" \\n\\x e"|f\\ g|""|§§(h i)|`j k`|\\`|"§§(A) §§§§"|\'\\n\'|\\t|#|;|&&|2>x|l>m|\n|\\\n');
  const command = () =>
    chance(0.6) ? `run ${some(() => pick(words), 4).join(pick([' ', ' ', '']))}` : some(() => text(plain, references), 3);
  const flag = () => pick([true, false, 'yes', 'off', dollars('§{NONE:-true}')]);

  const settings = (earlier: string[]): Record<string, () => unknown> => ({
    environment: () => pairs([...variables, 'command'], () => text(plain, references, escapes)),
    env_file: () =>
      pick([
        'one.env',
        ['one.env', 'two.env'],
        ['.env', { path: 'no.env', required: false }],
        [{ path: 'raw.env', format: 'raw' }],
      ]),
    command,
    entrypoint: () => pick([command(), [], '']),
    ports: () =>
      of(list('80|81:80|82:80/udp|:83:83|0:84|127.0.0.1:85:85|[::1]:86:86|10.0.0.1::87|90-91:92-93|94-96:97|§{NONE:-}:443:443')),
    volumes: () => {
      const short = of(
        list(
          'data:/a|data:/b:ro|./dir:/a/|./a.conf:/c|./a.conf:/d:ro|/e|~/x:/f:rslave|/mnt:/g:ro,rshared|old:/h:nocopy|/srv/§{COMPOSE_PROJECT_NAME}:/i|bound:/j|§PWD/x:/k',
        ),
      );
      if (!chance(0.3)) return short;

      const long = pick([
        { type: 'tmpfs', target: '/b' },
        { type: 'bind', source: '../up', target: '/c', read_only: true },
      ]);
      // Compose skips a long entry that an earlier file has too, so a short one with its target would win. See behavior/compose.md.
      return [...short.filter((one) => one.split(':')[1] !== long.target), long];
    },
    secrets: () => [pick(['key', { source: 'key', target: 'other', mode: pick([unquoted('0440'), '0400', unquoted('0o600')]) }])],
    configs: () => [pick(['site', { source: 'site', target: '/etc/site' }])],
    networks: () => pick([of(['front', 'proxy', 'default']), { front: { aliases: of(['db.internal', 'my_alias', 'sql']) } }]),
    restart: () => pick(['no', 'always', 'unless-stopped', 'on-failure', 'on-failure:3']),
    user: () => pick(['1000', '1000:1000', 'root', 'www-data', 'www-data:33', '1000:video', dollars('§{NONE}:§{NONE}')]),
    group_add: () => of(['20', 'video']),
    healthcheck: () =>
      pick([
        { test: text(references, ['x']), timeout: '1m0.5s' },
        { test: ['CMD', text(plain, references)] },
        { disable: true },
        { interval: '3s' },
      ]),
    labels: () => pairs(['a.b', 'traefik.enable', 'no valid key'], () => text(plain)),
    sysctls: () => pick([['net.ipv4.ip_forward=1'], { 'net.core.somaxconn': 1_024 }]),
    devices: () => of(['/dev/net/tun', '/dev/ttyUSB0:/dev/zigbee', '/dev/sda:/dev/zigbee:r']),
    extra_hosts: () => pick([of(['a:10.0.0.1', 'a=10.0.0.2', 'b:[fd00::1]', 'c:host-gateway']), { a: ['10.0.0.3', 'fd00::2'] }]),
    hostname: () => pick(['box', 'mail.example.org', 'My_Box']),
    tmpfs: () => pick(['/run', ['/tmp:size=1m', '/run']]),
    dns_search: () => pick(['a.example', ['b.example']]),
    cap_add: () => of(['NET_ADMIN', 'CAP_NET_RAW']),
    privileged: flag,
    read_only: flag,
    init: flag,
    mem_limit: () => pick(['64m', '1.5g', '100kb']),
    stop_grace_period: () => pick(['1s', '1m30s']),
    stop_signal: () => pick(['SIGINT', 'quit']),
    ulimits: () => ({ nofile: 1_024 }),
    logging: () => ({ driver: 'none' }),
    ...(earlier.length > 0 && {
      depends_on: () =>
        pick([of(earlier), { [pick(earlier)]: { condition: pick(['service_started', 'service_completed_successfully']) } }]),
    }),
  });
  const names = ['web', 'my_db', 'test'].slice(0, 1 + random.int(3));
  const service = (index: number, share: number) => {
    const all = Object.entries(settings(names.slice(0, index)));
    return Object.fromEntries(
      all.filter(([key]) => chance(key.startsWith('env') ? 0.6 : share)).map(([key, make]) => [key, make()]),
    );
  };
  const yaml = (content: object, tagShare = 0) => {
    const document = new Document(content, { aliasDuplicateObjects: false });
    visit(document, {
      Pair(_, { value }, path) {
        // Only the keys of a service.
        if (path.length === 6 && chance(tagShare) && !(value instanceof Scalar))
          Object.assign(value!, { tag: pick(['!reset', '!override']) });
      },
    });
    return document
      .toString({ defaultStringType: 'QUOTE_DOUBLE', defaultKeyType: 'PLAIN', lineWidth: 0 })
      .replace(/"@@(.*?)@@"/g, '$1');
  };
  const services = names.map((name, index) => {
    const base = chance(0.3) && { extends: { file: 'sub/base.yaml', service: 'base' } };
    return [name, { image: 'app', ...service(index, 0.2), ...base }];
  });
  const main = yaml({
    ...(chance(0.5) && { name: pick(['shop', dollars('§{NONE:-Shop_1}')]) }),
    ...(chance(0.2) && { include: ['sub/more.yaml'] }),
    services: {
      ...Object.fromEntries(services),
      ...(chance(0.2) && { side: { image: 'app', network_mode: 'service:web', command: command() } }),
      off: { image: 'app', profiles: ['debug'] },
    },
    volumes: {
      data: null,
      old: { external: { name: 'kept' } },
      bound: { driver_opts: { type: 'none', o: 'bind', device: '/srv/bound' } },
    },
    networks: { front: null, proxy: { external: true } },
    secrets: { key: { file: 'a.conf' } },
    configs: { site: { content: `x${text(plain, references)}` } },
  });
  const override = yaml({ services: Object.fromEntries(names.map((name, index) => [name, service(index, 0.15)])) }, 0.2);
  const files = {
    ...pick([
      { 'compose.yaml': main },
      { 'compose.yaml': main, 'compose.override.yaml': override },
      { 'compose.yaml': `${main}---\n${override}` },
    ]),
    'sub/base.yaml': yaml({ services: { base: service(0, 0.2) } }),
    'sub/more.yaml': stringify({
      services: { more: { image: 'app', environment: ['A', dollars('X=§B')], volumes: ['./dir:/a'] } },
    }),
  } as Record<string, string>;
  for (const directory of ['', 'sub/']) {
    for (const name of ['.env', 'one.env', 'two.env']) files[directory + name] = envFile();
    files[`${directory}raw.env`] = `# note\n R=${text(plain, references, escapes)}\nA\n`;
    files[`${directory}a.conf`] = 'setting\n';
  }
  const environment = {
    HOME: '/home/ann',
    EMPTY: '',
    ...(chance(0.3) && { A: text(plain, references) }),
    ...(chance(0.1) && { COMPOSE_PROFILES: 'debug' }),
    ...(chance(0.1) && { COMPOSE_PROJECT_NAME: 'named' }),
  };
  return { files, environment };
}
