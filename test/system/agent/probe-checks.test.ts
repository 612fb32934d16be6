/** One HTTP or TCP probe attempt against real servers. */

import { createServer } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import { type AddressInfo, createServer as createTcpServer } from 'node:net';
import * as assert from 'uvu/assert';
import type { ProbeResult } from '../../../src/agent/pod-facts/probe-counts.ts';
import { type HookParts, runPostStart } from '../../../src/agent/pods/probes/hooks.ts';
import { httpHook, httpProbe, tcpProbe } from '../../../src/agent/pods/probes/linux/probe-checks.ts';
import { portNumber, portProblem } from '../../../src/agent/pods/probes/network-checks.ts';
import { linuxHost } from '../../../src/host/linux/index.ts';
import type { Container } from '../../../src/machinery/kinds/types.ts';
import { createCa, issueCertificate } from '../../../src/records/pki.ts';
import { test } from '../../support/uvu.ts';
import { until } from './support/agent-lab.ts';

const codes: Record<string, number> = { '/ok': 200, '/bad': 500 };
const redirects: Record<string, string> = {
  '/to-ok': '/ok',
  '/to-bad': 'bad',
  '/away': 'http://example.com/bad',
  '/round': '/round',
};
const server = createServer((request, response) => {
  if (request.url === '/silent') return;
  if (request.url === '/endless') return void response.writeHead(200).write('and so on');
  if (request.url === '/long') return void response.writeHead(200).write(Buffer.alloc(100_000));
  const location = redirects[request.url ?? ''];
  if (location) return void response.writeHead(302, { location }).end('elsewhere');
  response.writeHead(codes[request.url ?? ''] ?? 404).end(request.headers['x-mine'] ?? '');
});
let port: number;
test.before(async () => {
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  port = (server.address() as AddressInfo).port;
});
test.after(() => {
  server.closeAllConnections();
  server.close();
});

/** Long enough for a host that stalls. */
const deadlineMs = 240_000;
const container = () => ({ name: 'c', ports: [{ name: 'web', containerPort: port }] }) as Container;
const http = (path: string, timeoutMs = deadlineMs) =>
  httpProbe({ path, port: 'web' as never }, container(), '127.0.0.1', timeoutMs, new AbortController().signal);

test('answers from 200 to 399 are success', async () => {
  assert.ok((await http('/ok')).ok);
  assert.equal(await http('/bad'), { ok: false, message: 'HTTP probe failed with statuscode: 500' });
});

test('an HTTPS probe accepts any certificate, sends its headers, and connects to the host that it names', async () => {
  const ca = await createCa(linuxHost(), 'nobody knows it');
  const request = { commonName: 'pod', organizations: [], usage: 'server' as const, names: ['elsewhere'], days: 1 };
  const received: unknown[] = [];
  const secure = createSecureServer(await issueCertificate(ca, request, linuxHost()), ({ headers }, response) => {
    received.push([headers.host, headers['x-mine'], headers['user-agent']]);
    response.end();
  });
  await new Promise<void>((resolve) => secure.listen(0, '127.0.0.1', resolve));
  const httpHeaders = [
    { name: 'Host', value: 'name.example' },
    { name: 'X-Mine', value: '1' },
  ];
  const get = { port: (secure.address() as AddressInfo).port as never, host: '127.0.0.1', httpHeaders };
  const probe = (scheme: string) =>
    httpProbe({ ...get, scheme }, container(), '127.0.0.9', deadlineMs, new AbortController().signal);
  try {
    assert.equal(await probe('HTTPS'), { ok: true, message: '' });
    assert.is((await probe('HTTP')).ok, false);
  } finally {
    secure.close();
  }
  assert.equal(received, [['name.example', '1', 'kube-probe/1.37']]);
});

test('a redirect is followed on the same host, and counts as success if it points elsewhere', async () => {
  assert.ok((await http('/to-ok')).ok);
  assert.is((await http('/to-bad')).message, 'HTTP probe failed with statuscode: 500');
  assert.equal(await http('/away'), { ok: true, message: 'Probe terminated redirects, Response body: elsewhere' });
  assert.match((await http('/round')).message, /stopped after 10 redirects$/);
});

test('no answer in time is a failure', async () => {
  assert.match((await http('/silent', 20)).message, /context deadline exceeded/);
  assert.match((await http('/endless', 50)).message, /context deadline exceeded/);
  assert.ok((await http('/long')).ok, 'nobody reads all of it');
  const open = () => new Promise<number>((resolve) => server.getConnections((_error, count) => resolve(count)));
  await until('no connection is left', async () => (await open()) === 0);
});

/** Probes a server that responds with these bytes and closes. Also returns the request. */
async function probeOf(response: string, get: object = {}): Promise<{ result: ProbeResult; asked: string }> {
  let asked = '';
  const raw = createTcpServer((socket) => {
    socket.on('error', () => undefined);
    socket.on('data', (chunk) => {
      asked += chunk;
      if (asked.endsWith('\r\n\r\n')) socket.end(Buffer.from(response, 'latin1'));
    });
  });
  await new Promise<void>((resolve) => raw.listen(0, '127.0.0.1', resolve));
  const to = { port: (raw.address() as AddressInfo).port as never, ...get };
  try {
    return { result: await httpProbe(to, container(), '127.0.0.1', deadlineMs, new AbortController().signal), asked };
  } finally {
    raw.close();
  }
}

test('what answers almost in HTTP is well, as for a kubelet', async () => {
  const responses = {
    'bare line feeds': 'HTTP/1.1 200 OK\nContent-Length: 2\n\nok',
    'a head of more than 16 KiB': `HTTP/1.1 200 OK\r\nX-Policy: ${'a'.repeat(40_000)}\r\nContent-Length: 2\r\n\r\nok`,
    'chunks and a length': 'HTTP/1.1 200 OK\r\nContent-Length: 7\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n',
    'the same length twice': 'HTTP/1.1 200 OK\r\nContent-Length: 2\r\nContent-Length: 2\r\n\r\nok',
    "a space after a header's name": 'HTTP/1.1 200 OK\r\nX-Mine : 1\r\nContent-Length: 2\r\n\r\nok',
    'a header in two lines': 'HTTP/1.1 200 OK\r\nX-Mine: 1,\r\n  2\r\n\r\nok',
    'letters beyond ASCII': 'HTTP/1.1 200 d\xe9j\xe0\r\nX-Mine: \xe9\r\n\r\nok',
    "bytes after the answer's end": 'HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\nok\r\n\r\nmore',
    'a 204 with a body': 'HTTP/1.1 204 No Content\r\nContent-Length: 2\r\n\r\nok',
    'a 204 that announces chunks': 'HTTP/1.1 204 No Content\r\nTransfer-Encoding: chunked\r\n\r\n',
    'HTTP/1.0 without a length': 'HTTP/1.0 200 OK\r\n\r\nok',
    'no reason, and nothing else': 'HTTP/1.1 200\r\n\r\n',
    'an announcement first': 'HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\nHTTP/1.1 200 OK\r\n\r\nok',
  };
  for (const [name, response] of Object.entries(responses)) {
    assert.equal((await probeOf(response)).result, { ok: true, message: '' }, name);
  }
});

test('what does not answer in HTTP has failed; of an answer that breaks off nothing is known', async () => {
  const broken = 'net/http: HTTP/1.x transport connection broken: malformed';
  for (const [response, why] of [
    ['', 'EOF'],
    ['HTTP/1.1 200 OK\r\nX-Mine: 1\r\n', 'unexpected EOF'],
    ['SSH-2.0-OpenSSH_9.2\r\n', `${broken} HTTP response "SSH-2.0-OpenSSH_9.2"`],
    ['HTTP/1.1 200 OK\r\nno header\r\n\r\n', `${broken} MIME header line: "no header"`],
    ['HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip\r\n\r\n', 'unsupported transfer encoding: "gzip"'],
    [`HTTP/1.1 200 OK\r\nX-Mine: ${'a'.repeat(2 ** 20)}\r\n\r\n`, 'a line is longer than 1048559 bytes'],
  ] as const) {
    const { ok, unknown, message } = (await probeOf(response)).result;
    assert.equal([ok, unknown, message.replace(/^Get "[^"]+": /, '')], [false, undefined, why]);
  }
  const short = await probeOf('HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nok');
  assert.equal(short.result, { ok: false, unknown: true, message: 'unexpected EOF' });
});

test('a request goes out as people wrote it', async () => {
  const httpHeaders = [
    { name: 'X-Custom-Header', value: 'a' },
    { name: 'X-API-Key', value: 'ü' },
    { name: 'X-API-Key', value: '2' },
    { name: 'accept', value: '' },
  ];
  const { asked } = await probeOf('HTTP/1.1 200 OK\r\n\r\n', { path: 'a/../b%2Fc d?e=%zz#f', httpHeaders });
  const lines = asked.replace(/127\.0\.0\.1:\d+/, 'ADDRESS').split('\r\n');
  assert.equal(lines, [
    'GET /a/../b%2Fc%20d?e=%25zz HTTP/1.1',
    'Host: ADDRESS',
    'User-Agent: kube-probe/1.37',
    'X-Custom-Header: a',
    'X-API-Key: ü',
    'X-API-Key: 2',
    'Connection: close',
    '',
    '',
  ]);
  const smuggled = await probeOf('HTTP/1.1 200 OK\r\n\r\n', { httpHeaders: [{ name: 'X-Mine', value: '1\r\nHost: other' }] });
  assert.match(smuggled.result.message, 'invalid header field value for "X-Mine"');
  assert.is(smuggled.asked, '');
});

test('a hook reaches a server, whatever it answers, and without TLS where it has none', async () => {
  const received: unknown[] = [];
  const plain = createServer(({ method, headers }, response) => {
    received.push([method, headers['user-agent'], headers.authorization, headers['x-mine']]);
    response.writeHead(500).end();
  });
  await new Promise<void>((resolve) => plain.listen(0, '127.0.0.1', resolve));
  const httpHeaders = [
    { name: 'Authorization', value: 'Basic eDp5' },
    { name: 'X-Mine', value: '1' },
  ];
  const httpGet = { port: (plain.address() as AddressInfo).port as never, httpHeaders };
  const run = (scheme: string) => {
    const hooked = { ...container(), lifecycle: { postStart: { httpGet: { ...httpGet, scheme } } } };
    const context = { target: { id: '', bundle: '' }, address: '127.0.0.1', signal: new AbortController().signal };
    return runPostStart({ httpHook } as HookParts, hooked, context);
  };
  try {
    assert.equal([await run('HTTP'), await run('HTTPS')], [undefined, undefined]);
  } finally {
    plain.close();
  }
  const agent = 'kube-lifecycle/1.37';
  assert.equal(received, [
    ['GET', agent, 'Basic eDp5', '1'],
    ['GET', agent, undefined, '1'],
  ]);
});

test('a connection that is accepted is success, one that is refused is not', async () => {
  const { signal } = new AbortController();
  assert.ok((await tcpProbe('127.0.0.1', port, deadlineMs, signal)).ok);
  assert.is((await tcpProbe('127.0.0.1', 1, deadlineMs, signal)).message, 'dial tcp 127.0.0.1:1: connect: connection refused');
  assert.not.ok((await tcpProbe(undefined, port, deadlineMs, signal)).ok);
});

test('ports are found by name or number', () => {
  assert.equal([portNumber('web', container()), portNumber(80, container()), portNumber('81', container())], [port, 80, 81]);
  const problems = ['web', 80, 'none', 70_000].map((one) => portProblem(one, container()));
  assert.equal(problems, [undefined, undefined, 'strconv.Atoi: parsing "none": invalid syntax', 'invalid port number: 70000']);
});

test.run();
