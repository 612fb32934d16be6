import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { serveSystemLogs } from '../../../../src/agent/server/system-logs.ts';
import { StatusError } from '../../../../src/machinery/values/status.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite('log files of a node');
let dir: string;
let server: Server;

test.before(async () => {
  dir = mkdtempSync(join(tmpdir(), 'kontiki-logs-'));
  const logs = join(dir, 'log');
  mkdirSync(join(logs, 'apt'), { recursive: true });
  writeFileSync(join(logs, 'syslog'), 'first\nsecond\n');
  writeFileSync(join(logs, 'empty'), '');
  writeFileSync(join(logs, 'a <b> & c: 100%'), 'odd');
  writeFileSync(join(dir, 'secret'), 'secret');
  symlinkSync('../secret', join(logs, 'out'));
  symlinkSync('syslog', join(logs, 'messages'));
  server = createServer((request, response) => {
    const names = request.url!.slice(1).split('/').map(decodeURIComponent);
    serveSystemLogs(names, response, AbortSignal.timeout(240_000), logs).catch((error: unknown) =>
      response.writeHead(error instanceof StatusError ? error.code : 500).end(),
    );
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
});

test.after(() => {
  server.close();
  server.closeAllConnections();
  rmSync(dir, { recursive: true });
});

const get = async (path: string) => {
  const response = await fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}/${path}`);
  return { code: response.status, text: await response.text() };
};

test('files are answered as they are, also through links among them', async () => {
  assert.equal(await get('syslog'), { code: 200, text: 'first\nsecond\n' });
  assert.is((await get('messages')).text, 'first\nsecond\n');
  assert.equal(await get('empty'), { code: 200, text: '' });
});

test('a directory is a page with links to its files, whatever their names', async () => {
  const { text } = await get('');
  assert.match(text, '<a href="./apt/">apt/</a>');
  assert.match(text, '>a &#60;b&#62; &#38; c: 100%</a>');
  const [, odd] = /href="\.\/(a[^"]+)"/.exec(text.replace(/.*apt.*/, ''))!;
  assert.is((await get(odd!)).text, 'odd');
  assert.is((await get('apt/')).code, 200);
});

test('nothing outside the directory can be read', async () => {
  for (const path of ['out', '..%2Fsecret', 'apt%2F..%2F..%2Fsecret', 'missing', 'syslog/x', 'a%00b'])
    assert.is((await get(path)).code, 404, path);
});

test.run();
