/** Alerts from problem to receiver: sent once when firing and once when resolved, across leader changes. */
import { once } from 'node:events';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { alertsText } from '../../../../src/cli/monitoring/alerts-command.ts';
import { alertsIn } from '../../../../src/cluster/alert-record.ts';
import { AlertReconciler } from '../../../../src/cluster/alerts/leader.ts';
import { receiverIo } from '../../../../src/cluster/alerts/linux/index.ts';
import { messageOf } from '../../../../src/cluster/alerts/messages.ts';
import { AlertTracker, type Findings } from '../../../../src/cluster/alerts/plan.ts';
import { type NamedReceiver, receiversOf } from '../../../../src/cluster/alerts/receivers.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import type { Problem } from '../../../../src/machinery/diagnosis/problems.ts';
import { receiverProblems } from '../../../../src/machinery/settings/alert-receivers.ts';
import { problemText } from '../../../../src/machinery/settings/schema-check.ts';
import type { Alert } from '../../../../src/rpc/messages/alerts.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { suite } from '../../../support/uvu.ts';
import { MemoryCluster } from '../../api/memory-cluster.ts';

const test = suite('alerts');
const minute = 60_000;
const problem: Problem = {
  ...{ id: 'machines/b', name: 'MachineLost', about: 'node b', cause: 'b does not answer', fix: 'switch it on' },
  severity: 'critical',
  afterMs: 2 * minute,
};

/** Two nodes, the first of them the leader, and what each one's receiver got. */
async function cluster() {
  const store = await MemoryCluster.open();
  const clock = new ManualClock();
  const now = { check: { machines: [] } as Findings, leader: 'a', fails: false, lacksFile: '' };
  const got: string[] = [];
  const receiver: NamedReceiver = {
    name: 'ntfy home',
    async check() {
      if (now.lacksFile === now.leader) throw new Error('no such file');
    },
    async send(notification) {
      if (now.fails) throw new Error('no way there');
      got.push(...notification.map(({ id, endedMs }) => `${id} ${endedMs === undefined ? 'begins' : 'is over'}`));
    },
  };
  const notifiers = ['a', 'b'].map(
    (nodeName) =>
      new AlertReconciler({
        ...{ nodeName, store, clock, logger: silentLogger, receivers: () => [receiver] },
        leads: async () => now.leader === nodeName,
        check: async () => now.check,
        explain: async (alert: Alert) => ({ ...alert, cause: `${alert.cause}: no power` }),
      }),
  );
  for (const notifier of notifiers) notifier.start();
  const stop = () => Promise.all(notifiers.map((notifier) => notifier.stop()));
  return { store, clock, now, got, stop };
}

test('a lasting problem is sent once when firing and once when resolved, also by the next leader', async () => {
  const { store, clock, now, got, stop } = await cluster();
  now.check = { machines: [problem] };
  await clock.advance(1.5 * minute);
  assert.equal(got, []);
  await clock.advance(2 * minute);
  assert.equal(got, ['machines/b begins']);
  assert.match(alertsText(alertsIn(store)), /b does not answer: no power\n {2}→ switch it on\nreceivers: ntfy home\n$/);
  now.leader = 'b';
  await clock.advance(10 * minute);
  // A check that could not run does not resolve the alert.
  now.check = { machines: undefined };
  await clock.advance(10 * minute);
  assert.equal(got, ['machines/b begins']);
  now.check = { machines: [] };
  await clock.advance(5 * minute);
  now.leader = 'a';
  await clock.advance(10 * minute);
  assert.equal(got, ['machines/b begins', 'machines/b is over']);
  const { writes } = store;
  await clock.advance(60 * minute);
  assert.is(store.writes, writes, 'nothing is written while nothing changes');
  await stop();
});

test('a new receiver is listed before the next periodic round', async () => {
  const [store, clock] = [await MemoryCluster.open(), new ManualClock()];
  const receivers: NamedReceiver[] = [];
  const changes = new Set<() => void>();
  const leader = new AlertReconciler({
    ...{ nodeName: 'a', store, clock, logger: silentLogger, receivers: () => receivers },
    leads: async () => true,
    check: async () => ({}),
    explain: async (alert) => alert,
    settings(listener) {
      changes.add(listener);
      return () => changes.delete(listener);
    },
  });
  leader.start();
  await clock.advance(1_000);

  receivers.push({ name: 'webhook', send: async () => {} });
  for (const listener of changes) listener();
  await clock.advance(1_000);
  await leader.stop();
  assert.is(alertsIn(store).receivers[0]?.name, 'webhook');
});

test('a failed notification is retried, and shown meanwhile; a brief problem sends none', async () => {
  const { store, clock, now, got, stop } = await cluster();
  now.check = { machines: [problem] };
  await clock.advance(minute);
  now.check = { machines: [] };
  await clock.advance(10 * minute);
  now.check = { machines: [{ ...problem, afterMs: 0 }] };
  now.fails = true;
  await clock.advance(5 * minute);
  assert.match(alertsText(alertsIn(store)), /NOT SENT: no way there\n$/);
  now.fails = false;
  await clock.advance(minute);
  assert.equal(got, ['machines/b begins']);
  assert.not.match(alertsText(alertsIn(store)), /NOT SENT/);
  await stop();
});

test("a leader that lacks a receiver's file reports it before the first alert", async () => {
  const { store, clock, now, got, stop } = await cluster();
  now.lacksFile = 'b';
  await clock.advance(minute);
  assert.not.match(alertsText(alertsIn(store)), /NOT SENT/);
  now.leader = 'b';
  await clock.advance(minute);
  assert.match(alertsText(alertsIn(store)), /^no active alerts\n.*\nNOT SENT: no such file\n$/);
  const { writes } = store;
  await clock.advance(10 * minute);
  assert.equal([store.writes, got], [writes, []]);
  now.lacksFile = '';
  await clock.advance(minute);
  assert.not.match(alertsText(alertsIn(store)), /NOT SENT/);
  await stop();
});

test('leader changes delay neither an alert nor its resolution, and preserve its start time', async () => {
  const { store, clock, now, got, stop } = await cluster();
  /** Each node is leader for three minutes. */
  const change = async (times: number) => {
    for (let time = 0; time < times; time++) {
      now.leader = now.leader === 'a' ? 'b' : 'a';
      await clock.advance(3 * minute);
    }
  };
  await clock.advance(minute);
  const beganMs = clock.wallMs();
  now.check = { machines: [{ ...problem, afterMs: 10 * minute }] };
  await change(3);
  assert.equal(got, []);
  const { writes } = store;
  await clock.advance(minute / 2);
  assert.is(store.writes, writes, 'nothing is written while it waits');
  await change(1);
  assert.equal(got, ['machines/b begins']);
  const lateMs = (alertsIn(store).alerts[0]?.sinceMs ?? 0) - beganMs;
  assert.ok(lateMs >= 0 && lateMs <= minute, `${lateMs}`);
  now.check = { machines: [] };
  await clock.advance(minute);
  now.leader = now.leader === 'a' ? 'b' : 'a';
  await clock.advance(1.5 * minute);
  assert.equal(got, ['machines/b begins', 'machines/b is over']);
  await stop();
});

test('resolved alerts and alerts of another kind do not suppress a new one', () => {
  const ledger = new AlertTracker();
  const problems = (area: string, count: number) =>
    Array.from({ length: count }, (_, n) => ({ ...problem, id: `${area}/${n}`, afterMs: 0 }));
  let alerts: readonly Alert[] = [];
  const evaluate = (atMs: number, found: Findings) => {
    alerts = ledger.after(alerts, found, { wallMs: 1e12 + atMs, monotonicMs: atMs });
    return alerts.filter(({ endedMs }) => endedMs === undefined).length;
  };
  assert.is(evaluate(0, { workloads: problems('workloads', 150), machines: [] }), 100);
  assert.is(evaluate(minute, { workloads: problems('workloads', 150), machines: problems('machines', 1) }), 101);
  evaluate(2 * minute, { workloads: [], machines: [] });
  assert.is(evaluate(5 * minute, { workloads: [], machines: [] }), 0);
  assert.is(evaluate(6 * minute, { workloads: problems('workloads', 150), machines: [] }), 100);
  assert.ok(alerts.length <= 201, 'those that are over do not pile up');
});

test('a clock step does not fire a pending alert, and the state gets the right time', () => {
  const ledger = new AlertTracker();
  const evaluateAt = (wallMs: number, monotonicMs: number) =>
    ledger.after([], { machines: [problem] }, { wallMs, monotonicMs }).length;
  assert.equal([evaluateAt(0, 0), evaluateAt(1e12, minute)], [0, 0]);
  assert.equal(ledger.waiting, [{ id: 'machines/b', sinceMs: 1e12 - minute }]);
  const next = new AlertTracker(ledger.waiting);
  assert.is(next.after([], { machines: [problem] }, { wallMs: 1e12 + minute, monotonicMs: 7 }).length, 1);
});

const { afterMs: _, ...facts } = problem;
const alert: Alert = { ...facts, sinceMs: Date.UTC(2030, 0, 1), told: [], toldEnd: [] };

test('a webhook gets what Alertmanager sends, with the secret from a file', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'alerts-'));
  const tokenFile = join(dir, 'token');
  writeFileSync(tokenFile, '\uFEFFsesame\r\n', { mode: 0o600 });
  const requests: { authorization: string | undefined; body: string }[] = [];
  const server = createServer(async (request, response) => {
    let body = '';
    for await (const chunk of request) body += chunk;
    requests.push({ authorization: request.headers.authorization, body });
    response.writeHead(requests.length > 1 ? 500 : 200).end();
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/hook/secret`;
  const [receiver] = receiversOf([{ type: 'webhook', url, tokenFile }], receiverIo);
  const signal = new AbortController().signal;
  const problemOf = () =>
    receiver!.send([alert], signal).then(
      () => '',
      ({ message }: Error) => message,
    );
  assert.is(await problemOf(), '');
  assert.is(requests[0]?.authorization, 'Bearer sesame');
  const { version, status, commonLabels, alerts } = JSON.parse(requests[0]!.body);
  assert.equal([version, status, commonLabels.alertname], ['4', 'firing', 'MachineLost']);
  assert.equal(alerts[0].annotations, { summary: 'b does not answer', description: 'switch it on' });
  assert.equal([alerts[0].startsAt, alerts[0].endsAt], ['2030-01-01T00:00:00.000Z', '0001-01-01T00:00:00Z']);
  assert.is(await problemOf(), `webhook ${new URL(url).host}: the server returned 500`);
  chmodSync(tokenFile, 0o644);
  assert.match(await problemOf(), /the secret in .* is world-readable: chmod 600/);
  server.close();
  await once(server, 'close');
  chmodSync(tokenFile, 0o600);
  assert.not.match(await problemOf(), /secret/);
  rmSync(dir, { recursive: true });
});

test('each alert is a group of its own for a webhook: the end of one ends no other', async () => {
  const bodies: { groupKey: string; status: string; alerts: object[] }[] = [];
  const post = async ({ body }: { body: string }) => void bodies.push(JSON.parse(body));
  const store = await MemoryCluster.open();
  const clock = new ManualClock();
  const other = { ...problem, id: 'machines/c', about: 'node c' };
  let nodes = [problem, other];
  const notifier = new AlertReconciler({
    ...{ nodeName: 'a', store, clock, logger: silentLogger },
    receivers: () => receiversOf([{ type: 'webhook', url: 'http://127.0.0.1/' }], { ...receiverIo, post }),
    leads: async () => true,
    check: async () => ({ machines: nodes }),
    explain: async (alert) => alert,
  });
  notifier.start();
  await clock.advance(5 * minute);
  nodes = [problem];
  await clock.advance(5 * minute);
  await notifier.stop();
  const [b, c, end] = bodies;
  assert.equal([bodies.length, b?.status, c?.status, end?.status], [3, 'firing', 'firing', 'resolved']);
  assert.is(end?.groupKey, c?.groupKey);
  assert.is.not(end?.groupKey, b?.groupKey);
});

test('a receiver gets the credentials in its URL, may redirect, and its rejection reason is reported', async () => {
  const requested: string[] = [];
  const responses: Record<string, [number, string, string?]> = {
    '/moved': [308, '', '/topic'],
    '/gone': [301, '', 'https://new.example.com/secret'],
    '/telegram': [400, '{"ok":false,"description":"Bad Request: chat not found"}'],
    '/slack': [403, 'invalid_token for /slack'],
    '/page': [502, '<html>Bad Gateway</html>'],
    '/long': [500, 'x'.repeat(1_000_000)],
  };
  const server = createServer(async (request, response) => {
    for await (const _ of request);
    const [code, text, location] = responses[request.url ?? ''] ?? [200, ''];
    requested.push(`${request.method} ${request.url} ${request.headers.authorization}`);
    response.writeHead(code, location ? { location } : {}).end(text);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const problemOf = (path: string) =>
    receiversOf([{ type: 'webhook', url: `http://ann:se%20same@${host}${path}` }], receiverIo)[0]!
      .send([alert], new AbortController().signal)
      .then(
        () => '',
        ({ message }: Error) => message.replace(`webhook ${host}: the server returned `, ''),
      );
  assert.is(await problemOf('/moved'), '');
  const basic = `Basic ${Buffer.from('ann:se same').toString('base64')}`;
  assert.equal(requested, [`POST /moved ${basic}`, `POST /topic ${basic}`]);
  assert.equal(await Promise.all(['/gone', '/telegram', '/slack', '/page', '/long'].map(problemOf)), [
    '301: the endpoint has moved to https://new.example.com; update the URL',
    '400: Bad Request: chat not found',
    '403: invalid_token for …',
    '502',
    `500: ${'x'.repeat(200)}…`,
  ]);
  server.close();
  server.closeAllConnections();
});

test('human-readable notifications give the problem, the fix, and the resolution', () => {
  const over = { ...alert, endedMs: alert.sinceMs + minute };
  const url = 'https://example.com/x';
  const bodyOf = (...[receiver, notification]: Parameters<typeof messageOf>) => messageOf(receiver, notification).body;
  assert.is(bodyOf({ type: 'ntfy', url }, [alert]), 'b does not answer\n→ switch it on');
  assert.is(messageOf({ type: 'ntfy', url }, [over]).headers.priority, 'default');
  const textIn = (type: 'slack' | 'telegram', notification: Alert[]): string =>
    JSON.parse(bodyOf({ type, url }, notification)).text;
  assert.is(textIn('slack', [over]), 'Resolved: node b (b does not answer)');
  const crafty = { ...alert, cause: '<!channel> a && b', fix: '[x](http://example.com)' };
  assert.is(textIn('slack', [crafty]), '&lt;!channel&gt; a &amp;&amp; b\n→ [x](http://example.com)');
  assert.match(JSON.parse(bodyOf({ type: 'discord', url }, [crafty])).content, '→ \\[x\\](http://example.com)');
  for (let length = 1_880; length < 1_890; length++) {
    const text = textIn('telegram', [{ ...alert, cause: `${'x'.repeat(length)}${'🔥'.repeat(20)}` }]);
    assert.ok(text.isWellFormed(), `half a character after ${length}`);
  }
  assert.ok(JSON.parse(bodyOf({ type: 'discord', url }, Array(100).fill(alert))).content.length < 2_000);
  const telegram = messageOf({ type: 'telegram', url, token: '1:a', chat: '-5' }, [alert]);
  assert.equal([telegram.url, JSON.parse(telegram.body).chat_id], [`${url}/bot1:a/sendMessage`, '-5']);
});

test('an incomplete receiver is rejected, with its location', () => {
  const problems = receiverProblems([
    { type: 'slack' },
    { type: 'ntfy', url: 'https://a/b', urlFile: '/c' },
    { type: 'telegram', chat: '1' },
    { type: 'webhook', url: 'https://a/b' },
  ]);
  assert.equal(problems.map(problemText), [
    'alerts.receivers[0] requires url or urlFile',
    'alerts.receivers[1] sets both url and urlFile: set only one',
    'alerts.receivers[2].token is required, or tokenFile: the Telegram bot token',
  ]);
});

test.run();
