/** Which CAs TLS clients trust. Uses separate processes, because the host's trust store is read once per process. */
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import https from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import * as assert from 'uvu/assert';
import { suite } from '../../../support/uvu.ts';
import { testCa } from '../../api/certificates.ts';

const test = suite("the host's CAs");
const ca = await testCa();
const server = https.createServer(await ca.issue('CN=localhost'), (_request, response) => response.end('welcome'));
const dir = mkdtempSync(join(tmpdir(), 'kontiki-trust-'));
const file = join(dir, 'company.crt');
const empty = join(dir, 'empty');

test.before(async () => {
  writeFileSync(file, ca.ca);
  mkdirSync(empty);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
});
test.after(() => {
  server.close();
  rmSync(dir, { recursive: true });
});

/** What a process with this environment gets from the server by fetch and by node:https, and how many CAs it trusts. */
async function requested(environment: Record<string, string>): Promise<{ texts: string[]; trusted: number }> {
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const program = `
    import https from 'node:https';
    import tls from 'node:tls';
    import { trustSystemCas } from '${new URL('../../../../src/lib/net/system-trust.ts', import.meta.url)}';
    trustSystemCas();
    const byFetch = fetch('${url}').then((response) => response.text(), (error) => error.cause.code);
    const byHttps = new Promise((resolve) =>
      https.get('${url}', (response) => response.setEncoding('utf8').on('data', resolve)).on('error', ({ code }) => resolve(code)));
    const texts = await Promise.all([byFetch, byHttps]);
    console.log(JSON.stringify({ texts, trusted: tls.getCACertificates().length }));`;
  const { SSL_CERT_FILE, SSL_CERT_DIR, NODE_EXTRA_CA_CERTS, ...env } = process.env;
  const options = { env: { ...env, ...environment } };
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], options);
  return JSON.parse(stdout) as { texts: string[]; trusted: number };
}

test('a certificate is valid only if its CA is in the host’s trust store', async () => {
  const welcome = ['welcome', 'welcome'];
  assert.equal(await requested({ SSL_CERT_FILE: file, SSL_CERT_DIR: empty }), { texts: welcome, trusted: 1 });
  assert.equal((await requested({ SSL_CERT_FILE: join(dir, 'none'), SSL_CERT_DIR: dir })).texts, welcome);
  const refused = 'UNABLE_TO_VERIFY_LEAF_SIGNATURE';
  assert.equal((await requested({})).texts, [refused, refused]);
});

test("what NODE_EXTRA_CA_CERTS names is trusted besides; without a store Node's own list counts", async () => {
  const extra = await requested({ NODE_EXTRA_CA_CERTS: file });
  assert.equal(extra.texts, ['welcome', 'welcome']);
  assert.ok(extra.trusted > 100);
  const none = await requested({ SSL_CERT_FILE: join(dir, 'none'), SSL_CERT_DIR: empty });
  assert.ok(none.trusted > 100);
});

test.run();
