/** The reasons of failed orders, and lego's command line. */
import { execFileSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import type { AddressInfo, Server } from 'node:net';
import * as assert from 'uvu/assert';
import { AcmeClient } from '../../../../src/controllers/acme/client.ts';
import { legoJob, outcomeOf } from '../../../../src/controllers/acme/lego-job.ts';
import { flagOrder } from '../../../../src/controllers/acme/lego-script.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import { test } from '../../../support/uvu.ts';
import { testCa } from '../../api/certificates.ts';

const attempt = { name: 'acme-1', startedMs: 0, key: '', csr: '' };
const jobWith = (flags: string) => {
  const annotations = { 'kontiki.io/acme-dns-provider': 'exec', 'kontiki.io/acme-dns-flags': flags };
  return legoJob(
    attempt,
    'https://ca.test/',
    { apiVersion: 'networking.k8s.io/v1', kind: 'IngressClass', metadata: { name: 'dns', annotations } },
    { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'order' } },
  );
};

function reasonFor(...lines: string[]): string {
  const initContainerStatuses = [{ state: { terminated: { exitCode: 1, message: lines.join('\n') } } }];
  const outcome = outcomeOf(attempt, jobWith(''), { status: { initContainerStatuses } } as Pod, 0);
  return outcome && 'reason' in outcome ? String(outcome.reason) : '';
}

test('a CA that is untrusted, no CA or unreachable is named with the error', async () => {
  const { privateKey: key } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const failure = (directory: string) =>
    new AcmeClient({ directory, key, binding: async () => undefined, clock: systemClock })
      .register(new AbortController().signal)
      .then(
        () => '',
        ({ message }: Error) => message,
      );
  const hostOf = async (server: Server) => {
    await once(server.listen(0, '127.0.0.1'), 'listening');
    return `127.0.0.1:${(server.address() as AddressInfo).port}`;
  };

  const secure = createSecureServer(await (await testCa()).issue('CN=ca.test'));
  const page = createServer((_, response) => response.setHeader('connection', 'close').end('<html>'));
  const [secureHost, pageHost] = [await hostOf(secure), await hostOf(page)];
  const untrusted = await failure(`https://${secureHost}/`);
  const wrong = await failure(`http://${pageHost}/`);
  await Promise.all([secure, page].map((server) => once(server.close(), 'close')));

  assert.match(untrusted, new RegExp(`${secureHost}.*unable to get local issuer.*trust store`));
  assert.match(wrong, new RegExp(`${pageHost}.*kontiki.io/acme-directory`));
  assert.match(await failure(`http://${pageHost}/`), new RegExp(`${pageHost}.*ECONNREFUSED`));
});

test('the flags of run go after it, with their values', () => {
  const args = jobWith(`--preferred-chain="Root X1" --dns.disable-cp --profile 'a b' --pem`).spec!.template.spec!
    .initContainers![0]!.args!;
  const ordered = (help: string) => {
    const script = `set -e; lego() { echo '${help}'; }\n${flagOrder}\nprintf '%s|' "$@"`;
    return execFileSync('sh', ['-c', script, 'lego', ...args], { encoding: 'utf8' });
  };

  const common = '--server=https://ca.test/|--dns=exec|--cert.timeout=1200|';
  const ofRun = '   --preferred-chain value  Unlike --pem this\n   --profile value  Text\n';
  assert.is(ordered(ofRun), `${common}--dns.disable-cp|--pem|run|--preferred-chain=Root X1|--profile|a b|`);
  assert.is(ordered(`${ofRun}   --csr string`), `run|${common}--preferred-chain=Root X1|--dns.disable-cp|--profile|a b|--pem|`);
});

test("a refused flag is the reason, without lego's help text", () => {
  const error = 'flag provided but not defined: -bogus';
  assert.is(reasonFor('ertificates.', '   --help, -h   show help', `2030/01/01 00:00:00 ${error}`), `lego failed: ${error}`);
});

test('a failure after a CNAME names it, and the setting that ignores it', () => {
  const cname = '2030/01/01 00:00:00 [INFO] Found CNAME entry for "_acme-challenge.a.test.": "home.dyn.test."';
  const reason = reasonFor(cname, '2030/01/01 00:00:01 NOTAUTH');
  assert.match(reason, /_acme-challenge\.a\.test to home\.dyn\.test .*LEGO_DISABLE_CNAME_SUPPORT=true.*NOTAUTH$/);
});

test.run();
