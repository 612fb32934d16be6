/** Sends the same requests to haproxy and to nginx, whose configuration is built as ingress-nginx builds it. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { Haproxy } from '../../../src/network/ingress/haproxy.ts';
import { haproxyState } from '../../../src/network/ingress/haproxy-config.ts';
import { withAccessEnforced } from '../../../src/routing/access.ts';
import { routingOf } from '../../../src/routing/ingress/routing.ts';
import { until } from '../../support/until.ts';
import { suite } from '../../support/uvu.ts';
import { type Site, siteIngress } from '../../unit/routing/ingress/sites.ts';
import { Program } from './programs.ts';
import { TestNodes } from './test-hosts.ts';

const test = suite("ingress-nginx's annotations");

const office = { 'whitelist-source-range': '192.0.2.0/24' };
const expressions = { 'use-regex': 'true' };

const cloud = `
server_tokens off;
proxy_hide_header X-Hidden;
rewrite ^/.well-known/webfinger /index.php/.well-known/webfinger last;
rewrite ^/.well-known/meta.json /public.php?service=json;
location = /.well-known/caldav { return 301 $scheme://$host/remote.php/dav; }
location = /robots.txt { allow all; access_log off; }
location ~ ^/(?:config|data)/ { deny all; }
location ~* (/auth)?/metrics { return 403; }
location /livez { return 404; } # a comment; deny all;
`;

const perPath = String.raw`
add_header X-Added "a; b" always;
proxy_set_header X-Sent 'yes';
rewrite ^(/app)$ $1/ redirect;
rewrite ^/app/old/(\d+) https://new.test/item/$1 permanent;
limit_except GET { deny all; }
deny 127.0.0.3;
allow 127.0.0.0/30;
deny all;
`;

/** By host: its Ingresses, and the requests as `PATH METHOD CLIENT`. */
const hosts: Record<string, [Site[], string[]]> = {
  'guards.test': [
    [
      { paths: ['/', '/administration/public'] },
      { paths: ['/(admin|metrics)', '/wp-login.*', '/private/.*', '/x/(?!open)'], annotations: { ...expressions, ...office } },
    ],
    '/ /admin /ADMIN/x /%61dmin //admin /x/../admin /administration/public/a /wp-login.php /private /Private/x /private%2Fx /x/open /x/y'.split(
      ' ',
    ),
  ],
  'order.test': [
    [
      { paths: ['/api/v[0-9]+/', '/api', '/.*\\.(png|css)$', '/posts/?(.*)/comments', '/ap.'], annotations: expressions },
      { paths: ['/api/v1/long/path', '/'] },
    ],
    '/api /apix /apx /api/v2/a /api/v1/long/path/a /api/a.png /a.PNG /a.png/b /posts/1/comments /posts/1'.split(' '),
  ],
  'rewrite.test': [
    [
      { paths: ['/app(/|$)(.*)', '/(a|b)/x/(.*)', '/plain'], annotations: { 'rewrite-target': '/to/$2' } },
      { paths: ['/(v\\d)/(.*)'], annotations: { 'rewrite-target': '/$2/$1' } },
    ],
    '/app /app/ /App/a/b?c=d /apple /b/x/y /plain/z /plainer /v1/a?b /other'.split(' '),
  ],
  'names.test': [
    [{ paths: ['/'] }, { paths: ['/admin'], annotations: office }],
    ['/admin', '/admin.php', '/Admin', '/admi'],
  ],
  'cloud.test': [
    [
      { paths: ['/'], annotations: { 'server-snippet': cloud } },
      { paths: ['/data/files', '/livez/deep'], annotations: { 'configuration-snippet': 'proxy_hide_header X-Hidden;' } },
    ],
    [
      ...'/ /.well-known/webfinger?a=b /.well-known/meta.json /.well-known/meta.json?a=b /.well-known/caldav'.split(' '),
      ...'/robots.txt /config/a /Config/a /config /data/files/a /a/METRICS /livez /livezz /livez/deep'.split(' '),
    ],
  ],
  'path.test': [
    [{ paths: ['/app'], annotations: { 'configuration-snippet': perPath } }, { paths: ['/'] }],
    ['/app', '/app?a=b', '/app/', '/app/old/7?a', '/app/ POST', '/ POST', '/app/ GET 127.0.0.3', '/app/ GET 127.0.0.9'],
  ],
  'root.test': [[{ paths: ['/ui'], annotations: { 'app-root': '/ui' } }], ['/', '/?a', '/ui', '/other']],
};

const alone: Record<string, Site[]> = {
  'costly.test': [{ paths: ['/'] }, { paths: ['/(.*a){8}[bc]'], annotations: { ...expressions, ...office } }],
  'hidden.test': [
    { paths: ['/app(/|$)(.*)'], annotations: expressions },
    { paths: ['/app/admin'], annotations: office },
  ],
  'limit.test': [{ paths: ['/'], annotations: { 'limit-rpm': '1', 'limit-whitelist': '127.0.0.9' } }],
  'main.test': [
    { paths: ['/'], annotations: { 'server-alias': 'alias.test', 'from-to-www-redirect': 'true' } },
    { paths: ['/admin'], annotations: office },
  ],
  'passed.test': [{ paths: ['/'], annotations: { 'ssl-passthrough': 'true' } }],
};

/** Each Ingress has a pod of its own. */
const podOf = (index: number) => `127.0.1.${index + 1}`;

function nginxServer(host: string, sites: readonly Site[]): string {
  const hasExpressions = sites.some(({ annotations = {} }) => annotations['use-regex'] || annotations['rewrite-target']);
  const paths = sites.flatMap(({ paths, annotations = {} }, index) => paths.map((path) => ({ path, annotations, index })));
  paths.sort((a, b) => b.path.length - a.path.length || (a.path < b.path ? 1 : -1));

  const locations = paths.map(({ path, annotations, index }) => {
    const line = (name: string, text: (value: string) => string) => (annotations[name] ? text(annotations[name]) : '');
    return `
      ${line('app-root', (root) => `if ($uri = /) { return 302 $scheme://$http_host${root}; }`)}
      location ${hasExpressions ? `~* "^${path}"` : `"${path}"`} {
        ${line('whitelist-source-range', (range) => `allow ${range}; deny all;`)}
        ${annotations['configuration-snippet'] ?? ''}
        ${line('rewrite-target', (target) => `rewrite "(?i)${path}" ${target} break;`)}
        proxy_pass http://${podOf(index)}:8080;
      }`;
  });
  const snippets = sites.map(({ annotations = {} }) => annotations['server-snippet'] ?? '');
  return `server { listen 8000; server_name ${host}; ${[...snippets, ...locations].join('\n')} }`;
}

const program = `
const http = require('node:http'), https = require('node:https');
const pem = process.argv[1].slice(1);
const handle = ({ url, socket, headers }, response) =>
  response.setHeader('x-hidden', 'yes').setHeader('x-got', [socket.localAddress, url, headers['x-sent']].join(' ')).end();
const servers = [[http.createServer(handle), 8080], [https.createServer({ key: pem, cert: pem }, handle), 8443]];
const listening = Promise.all(servers.map(([server, port]) => new Promise((done) => server.listen(port, '0.0.0.0', done))));
const answer = ({ port, host, path, method, from }) => listening.then(() => new Promise((resolve) => {
  const options = { host: '127.0.0.1', port, path, method, localAddress: from, headers: { host }, agent: false };
  (port === 443 ? https : http).request({ ...options, rejectUnauthorized: false }, (response) => {
    const { location, 'x-got': got, 'x-hidden': hidden, 'x-added': added } = response.resume().headers;
    const signer = response.socket.getPeerCertificate?.().subject.O;
    resolve({ status: response.statusCode, location, got, hidden, added: got && added, signer });
  }).on('error', () => resolve({})).end();
}));`;

interface HttpResponse {
  status?: number;
  location?: string;
  got?: string;
  signer?: string;
}

let nodes: TestNodes;
let haproxy: Haproxy;
let nginx: ReturnType<typeof spawn>;
let peer: Program;

function send(port: number, host: string, request = '/'): Promise<HttpResponse> {
  const [path, method, from] = request.split(' ');
  return peer.request({ port, host, path, method, from });
}

function certificate(signer: string): string {
  const flags = `req -x509 -nodes -keyout - -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /O=${signer}`;
  return execFileSync('openssl', flags.split(' '), { encoding: 'utf8', stdio: 'pipe' });
}

test.before(async () => {
  nodes = new TestNodes();
  const { executor, netnsFile } = (await nodes.make(1))[0]!;
  // The space keeps Node.js from reading it as a flag.
  peer = new Program(netnsFile, program, ` ${certificate('pod')}`);

  const servers = Object.entries(hosts).map(([host, [sites]]) => nginxServer(host, sites));
  const file = join(nodes.dir, 'nginx.conf');
  const common = `access_log off; port_in_redirect off; root ${nodes.dir}/none;`;
  writeFileSync(file, `daemon off; master_process off; pid ${file}.pid; events {} http { ${common} ${servers.join('\n')} }`);
  nginx = spawn('nsenter', [`--net=${netnsFile}`, 'nginx', '-e', `${file}.log`, '-c', file], { stdio: 'inherit' });

  const all = [...Object.entries(hosts).map(([host, [sites]]) => [host, sites] as const), ...Object.entries(alone)];
  const ingresses = all.flatMap(([host, sites]) => sites.map((site, index) => siteIngress(`s${index}`, { ...site, host })));
  const table = routingOf(ingresses, () => undefined);
  const routing = withAccessEnforced(table);
  assert.equal(table.problems, []);

  haproxy = new Haproxy({
    ...{ dataDir: join(nodes.dir, 'data-1'), socket: join(nodes.dir, 's'), executor, clock: systemClock, logger: silentLogger },
    traffic: { balancers: [], accessLog: false },
    defaultCertificate: async () => certificate('proxy'),
  });
  const podsOf = ({ service, backendOptions }: (typeof routing.backends)[number]) =>
    service ? [{ ip: podOf(Number(service.slice(1))), port: backendOptions.protocol ? 8443 : 8080 }] : [];
  await haproxy.apply(haproxyState(routing, podsOf, haproxy.settings));
  for (const port of [80, 8000]) await until(async () => (await send(port, 'guards.test')).status === 200);
});

test.after(async () => {
  if (nginx.kill('SIGKILL')) await once(nginx, 'exit');
  await peer.end();
  await haproxy.drain(1_000);
  nodes.unmount('data-1/ingress');
  await nodes.remove();
});

for (const [host, [, requests]] of Object.entries(hosts)) {
  test(`${host} is served as by nginx`, async () => {
    const responses = (port: number) =>
      Promise.all(requests.map(async (request) => ({ request, ...(await send(port, host, request)) })));
    assert.equal(await responses(80), await responses(8000));
  });
}

test('a path that exhausts the expression of an access rule is guarded', async () => {
  const statusOf = async (path: string) => (await send(80, 'costly.test', path)).status;
  assert.equal([await statusOf('/aaa'), await statusOf(`/${'a'.repeat(8)}b${'a'.repeat(500)}`)], [200, 403]);
});

test('an open prefix does not hide a guarded path within it, as it does in nginx', async () => {
  assert.equal(
    [(await send(80, 'hidden.test', '/app/a')).status, (await send(80, 'hidden.test', '/app/admin')).status],
    [200, 403],
  );
});

test('a rate limit allows the burst, for each client that is not exempt', async () => {
  const statuses = async (from: string) => {
    const found: unknown[] = [];
    for (let count = 0; count < 7; count++) found.push((await send(80, 'limit.test', `/ GET ${from}`)).status);
    return found.join(' ');
  };
  for (const from of ['127.0.0.1', '127.0.0.2']) assert.is(await statuses(from), '200 200 200 200 200 200 503');
  assert.is(await statuses('127.0.0.9'), '200 200 200 200 200 200 200');
});

test('an alias has the paths and access rules of its host, and www redirects to it', async () => {
  assert.equal([(await send(80, 'alias.test')).status, (await send(80, 'alias.test', '/admin')).status], [200, 403]);
  assert.equal(await send(80, 'www.main.test', '/a?b'), { status: 308, location: 'http://main.test/a?b' });
});

test("ssl-passthrough shows the pod's certificate, for its own host only", async () => {
  assert.equal([(await send(443, 'passed.test')).signer, (await send(443, 'main.test')).signer], ['pod', 'proxy']);
});

test.run();
