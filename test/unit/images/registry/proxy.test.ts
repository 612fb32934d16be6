/** HTTP proxies between the node and registries: which requests use them, including a pull. */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { type AddressInfo, connect, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { promisify } from 'node:util';
import * as assert from 'uvu/assert';
import { bundle } from '../../../../scripts/bundle.ts';
import { type Environment, proxyFor } from '../../../../src/lib/net/proxy.ts';
import { test } from '../../../support/uvu.ts';
import { testCa } from '../../api/certificates.ts';

const portOf = (server: Server) => (server.address() as AddressInfo).port;
const proxy = 'http://proxy.example:3128';
const routesOf = (environment: Environment, urls: string[]) =>
  Object.fromEntries(urls.map((url) => [url, proxyFor(new URL(url), environment)?.host ?? 'direct']));

test('each scheme has its variable, in either case; a proxy may be written without a scheme', () => {
  const urls = ['https://registry.example', 'http://registry.example'];
  assert.equal(Object.values(routesOf({ HTTPS_PROXY: proxy }, urls)), ['proxy.example:3128', 'direct']);
  assert.equal(Object.values(routesOf({ http_proxy: 'lower:1', HTTPS_PROXY: '', https_proxy: 'secure:2' }, urls)), [
    'secure:2',
    'lower:1',
  ]);
  assert.throws(
    () => routesOf({ HTTPS_PROXY: 'http://user:secret@:x' }, urls),
    /^environment variable HTTPS_PROXY is not a valid proxy URL$/,
  );
});

test('NO_PROXY: hosts with what is below them, ports, addresses and ranges; loopback never takes a proxy', () => {
  const exceptions =
    'corp.example, .only-below.example,*.star.example\tported.example:8443,10.0.0.0/8,192.0.2.7:5000,fd00::/8,2001:db8::1,[2001:db8::2]:5000,bad/99';
  const environment = { HTTPS_PROXY: proxy, no_proxy: exceptions };
  const direct = [
    ...['https://corp.example', 'https://a.b.CORP.example:5000', 'https://x.only-below.example', 'https://x.star.example'],
    ...[
      'https://ported.example:8443',
      'https://10.1.2.3:5000',
      'https://192.0.2.7:5000',
      'https://[fd00::1]',
      'https://[2001:db8::1]:5000',
    ],
    ...[
      'https://[2001:db8::2]:5000',
      'https://localhost:5000',
      'https://127.3.2.1',
      'https://[::1]:5000',
      'https://corp.example.',
    ],
  ];
  const proxied = [
    ...[
      'https://notcorp.example',
      'https://only-below.example',
      'https://star.example',
      'https://ported.example',
      'https://11.1.2.3',
    ],
    ...['https://192.0.2.7', 'https://[2001:db8::2]', 'https://[2001:db8::3]', 'https://corp.example.org'],
  ];
  assert.equal(routesOf(environment, direct), Object.fromEntries(direct.map((url) => [url, 'direct'])));
  assert.equal(routesOf(environment, proxied), Object.fromEntries(proxied.map((url) => [url, 'proxy.example:3128'])));
  assert.equal(
    routesOf({ HTTPS_PROXY: proxy, NO_PROXY: 'a, *' }, proxied),
    Object.fromEntries(proxied.map((url) => [url, 'direct'])),
  );
});

test("registry requests use the proxy and the host's CAs; a redirect is routed by its own URL", async () => {
  const ca = await testCa();
  const requested: string[] = [];
  const plain = http.createServer((_request, response) => response.end('from the own network'));
  const secure = https.createServer(await ca.issue('CN=r', ['registry.test']), (_request, response) => response.end('secure'));
  const proxy = http.createServer(({ method, url }, response) => {
    requested.push(`${method} ${url}`);
    response.writeHead(307, { location: `http://127.0.0.1:${portOf(plain)}/blob` }).end();
  });
  proxy.on('connect', ({ url, headers }, socket) => {
    requested.push(`CONNECT ${url} ${headers['proxy-authorization']}`);
    const onward = connect(portOf(secure), '127.0.0.1', () => {
      socket.write('HTTP/1.1 200 OK\r\n\r\n');
      onward.pipe(socket).pipe(onward);
    });
    for (const each of [onward, socket]) each.on('error', () => [onward, socket].map((end) => end.destroy()));
  });
  const servers = [plain, secure, proxy];
  for (const server of servers) await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-proxy-'));
  writeFileSync(join(dir, 'company.crt'), ca.ca);
  const urls = ['http://registry.test/v2/', 'https://registry.test/v2/', `https://127.0.0.1:${portOf(plain)}`];
  // Bundled, as in a release.
  const shipped = mkdtempSync(join(tmpdir(), 'kontiki-shipped-'));
  await bundle({ connections: 'src/images/registry/registry-connections.ts' }, relative('.', shipped));
  const program = `
    import { callRegistry } from '${join(shipped, 'connections.js')}';
    const request = { clock: { setTimer: () => ({ cancel() {} }) }, signal: new AbortController().signal };
    const ask = (url) => callRegistry(new URL(url), request).then((response) => response.bytes(100)).then(String, ({ message }) => message);
    console.log(JSON.stringify(await Promise.all(${JSON.stringify(urls)}.map(ask))));
    process.exit();`;
  const responses = async (environment: Record<string, string>) => {
    const url = `http://user:secret@127.0.0.1:${portOf(proxy)}`;
    const { NODE_EXTRA_CA_CERTS, ...around } = process.env;
    const env = { ...around, HTTP_PROXY: url, HTTPS_PROXY: url, NO_PROXY: '', SSL_CERT_DIR: dir, ...environment };
    const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], { env });
    return JSON.parse(stdout) as string[];
  };
  const [redirected, tunnelled, without = ''] = await responses({ SSL_CERT_FILE: join(dir, 'company.crt') });
  assert.equal([redirected, tunnelled], ['from the own network', 'secure']);
  assert.match(
    without,
    /^https:\/\/127\.0\.0\.1:\d+: the registry does not use TLS \(to allow plain HTTP, add it to insecureRegistries in the configuration\)$/,
  );
  const authorization = `Basic ${Buffer.from('user:secret').toString('base64')}`;
  assert.equal(requested.toSorted(), [`CONNECT registry.test:443 ${authorization}`, 'GET http://registry.test/v2/']);

  rmSync(join(dir, 'company.crt'));
  assert.match((await responses({ SSL_CERT_FILE: 'none' }))[1] ?? '', /: this node does not trust the certificate's CA/);
  for (const each of [dir, shipped]) rmSync(each, { recursive: true });
  for (const server of servers) {
    server.closeAllConnections();
    server.close();
  }
});

test.run();
