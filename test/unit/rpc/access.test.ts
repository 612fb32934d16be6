/** Who may make which call. A change of this matrix is a change of the security model. */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { isDeepStrictEqual } from 'node:util';
import * as assert from 'uvu/assert';
import { ownPathsOf } from '../../../src/daemon/control/own-paths.ts';
import { listenForPeers } from '../../../src/daemon/control/peer-rpc-listener.ts';
import { workerRoutes } from '../../../src/daemon/control/worker-calls.ts';
import { linuxHost } from '../../../src/host/linux/index.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { encodeRecord, type MemberRecord, memberKey } from '../../../src/records/cluster-records.ts';
import { ControlServer } from '../../../src/rpc/control-server.ts';
import { calls } from '../../../src/rpc/table.ts';
import { test } from '../../support/uvu.ts';
import { storeOfOne } from '../cluster/state/single-node-store.ts';

/**
 * Columns: root on a control-plane node; root on a worker; an administrator through the API; a control-plane peer; a worker;
 * a witness. `own`: only about itself. `-`: not served.
 */
const matrix = `
GET /access                     yes  refuse  yes  yes  -    -
GET /access/issued              yes  refuse  yes  yes  -    -
GET /problems                   yes  relay   yes  yes  yes  yes
GET /alerts                     yes  relay   yes  yes  yes  yes
GET /authority                  yes  local   -    yes  -    -
GET /backup-settings            yes  local   -    yes  -    -
GET /checklist                  yes  relay   yes  yes  yes  yes
GET /cluster/backups            yes  -       -    yes  yes  yes
GET /cluster/facts              -    -       -    yes  yes  -
GET /cluster/members            -    -       -    own  own  -
GET /defaults                   yes  refuse  yes  yes  -    -
GET /manifests/prune            yes  refuse  yes  yes  -    -
GET /cluster/quorum-alert       yes  -       -    yes  -    -
GET /members                    yes  relay   yes  yes  yes  yes
GET /cluster/vip                yes  -       -    yes  -    -
GET /past/reach                 yes  -       -    yes  -    -
GET /past/files                 yes  -       -    yes  -    -
GET /reboot                     yes  refuse  yes  yes  -    -
GET /rotation                   yes  refuse  yes  yes  -    -
GET /settings                   yes  local   -    yes  -    -
GET /status                     yes  local   yes  yes  -    -
GET /tokens                     yes  refuse  yes  yes  -    -
GET /upgrade                    yes  relay   yes  yes  yes  yes
POST /access/add                yes  refuse  yes  yes  -    -
POST /access/renew              yes  refuse  yes  yes  -    -
POST /access/revoke             yes  refuse  yes  yes  -    -
POST /addresses/check           yes  refuse  yes  yes  -    -
POST /alerts/test               yes  refuse  yes  yes  -    -
POST /cluster/flush-audit               yes  -       -    yes  -    -
POST /backup                    yes  local   -    yes  -    -
POST /backup/resume             yes  refuse  yes  yes  -    -
POST /backup/target             yes  refuse  yes  yes  -    -
POST /cluster/ask               yes  -       -    yes  own  own
POST /cluster/away              yes  -       -    yes  own  -
POST /cluster/backup-settings   yes  -       -    yes  own  -
POST /cluster/backups           yes  -       -    yes  own  -
POST /cluster/certificate       -    -       -    yes  yes  -
POST /cluster/failing-loops     yes  -       -    yes  own  own
POST /cluster/host              -    -       -    own  own  own
POST /cluster/log               yes  -       -    yes  own  -
POST /cluster/program           yes  -       -    yes  -    own
POST /cluster/record            yes  -       -    yes  own  -
POST /cluster/serves            yes  -       -    yes  own  -
POST /kubeconfig                yes  refuse  yes  yes  -    -
POST /manifests/prune           yes  refuse  yes  yes  -    -
POST /members/add               yes  refuse  yes  yes  -    -
POST /members/auto              yes  refuse  yes  yes  -    -
POST /members/check-removal     yes  refuse  yes  yes  -    -
POST /members/demote            yes  refuse  yes  yes  -    -
POST /members/promote           yes  refuse  yes  yes  -    -
POST /members/remove            yes  refuse  yes  yes  -    -
POST /past/file                 yes  -       -    yes  -    -
POST /reboot                    yes  refuse  yes  yes  -    -
POST /reboot/change             yes  refuse  yes  yes  -    -
POST /reboot/plan               yes  refuse  yes  yes  -    -
POST /restore/nodes             yes  refuse  -    yes  -    -
POST /rotation                  yes  refuse  yes  yes  -    -
POST /sealing-keys              yes  refuse  yes  yes  -    -
POST /service-account-keys      yes  refuse  yes  yes  -    -
POST /snapshot                  yes  refuse  yes  yes  own  -
POST /tokens                    yes  refuse  yes  yes  -    -
POST /tokens/revoke             yes  refuse  yes  yes  -    -
POST /upgrade                   yes  refuse  yes  yes  -    -
POST /upgrade/change            yes  refuse  yes  yes  -    -
POST /upgrade/file              yes  -       -    yes  yes  yes
POST /upgrade/part              yes  refuse  yes  yes  -    -
POST /usage                     yes  refuse  -    yes  -    -
POST /what-if                   yes  refuse  -    yes  -    -
POST /why                       yes  refuse  -    yes  -    -
GET /unknown                    -    -       -    -    -    -
`;

const members: Record<string, Partial<MemberRecord>> = {
  peer: { log: 'held' },
  worker: { log: 'none' },
  witness: { log: 'witness' },
};

/** A request that every call reads as being about this node. Its ID is its name. */
const about = (node: string, encrypted: boolean) => ({
  ...{ id: node, nodeName: node, worker: node, asked: node, record: { id: node }, argument: { nodeName: node } },
  ...{ from: 'called', to: 'held', encrypted, request: Buffer.from('{"type":"standing"}').toString('base64') },
});

interface Reply {
  code?: string;
  received?: unknown;
  relayed?: true;
}

/** Undefined: the call is not served. */
type Send = (name: string, request: object) => Promise<Reply | undefined>;

const over =
  (path: string, header = ''): Send =>
  async (name, request) => {
    const socket = connect(path);
    await once(socket, 'connect');
    const body = JSON.stringify(request);
    socket.write(`${header}${name} HTTP/1.0\r\ncontent-length: ${body.length}\r\n\r\n${body}`);
    const [head = '', reply = ''] = (await text(socket)).split('\r\n\r\n');
    return head.startsWith('HTTP/1.1 404') ? undefined : JSON.parse(reply);
  };

async function onControlPlane(send: Send, name: string, node = 'root'): Promise<string> {
  const own = await send(name, about(node, true));
  if (!own) return '-';
  if (own.code === 'MemberRefused') return 'never';
  const request = about('other', false);
  const { code, received = request } = (await send(name, request)) ?? {};
  return code === 'MemberRefused' || !isDeepStrictEqual(received, request) ? 'own' : 'yes';
}

async function onWorker(send: Send, name: string): Promise<string> {
  const reply = await send(name, {});
  if (!reply) return '-';
  if (reply.code === 'NeedsControlPlane') return 'refuse';
  return reply.relayed ? 'relay' : 'local';
}

test('each caller may make exactly these calls', async () => {
  await using cleanup = new AsyncDisposableStack();
  const directory = mkdtempSync(join(tmpdir(), 'kontiki-rpc-'));
  cleanup.defer(() => rmSync(directory, { recursive: true }));
  const { store, put } = await storeOfOne();
  for (const [id, role] of Object.entries(members))
    await put(memberKey(id), encodeRecord({ id, nodeName: id, addresses: [], apiAddress: '10.0.0.1', apiPort: 6443, ...role }));

  const host = linuxHost();
  const names = Object.keys(calls);
  const routes = Object.fromEntries(names.map((name) => [name, async (received: unknown) => ({ received })]));
  const control = new ControlServer(routes as never, silentLogger);
  cleanup.defer(() => control.close());
  await control.listen(host.sockets, join(directory, 'control'));
  const peers = await listenForPeers(join(directory, 'peers'), {
    host,
    store,
    api: {} as never,
    peer: {} as never,
    control,
    logger: silentLogger,
  });
  cleanup.defer(() => peers.close());
  const relay = { call: async () => ({ relayed: true }) };
  const worker = new ControlServer(workerRoutes({ config: {}, relay, members: () => [] } as never), silentLogger);
  cleanup.defer(() => worker.close());
  await worker.listen(host.sockets, join(directory, 'worker'));
  const api = ownPathsOf({ routes: () => routes } as never).get('/kontiki/control');
  const throughApi: Send = async (call, body) =>
    api
      ?.post?.({ call, body }, new AbortController().signal, { user: { name: 'admin', groups: [] } } as never)
      .catch(() => undefined) as Promise<Reply | undefined>;

  const expected = matrix
    .trim()
    .split('\n')
    .map((line) => line.split(/ +/).join(' '));
  const found: string[] = [];
  for (const name of new Set([...expected.map((line) => line.split(' ', 2).join(' ')), ...names])) {
    const row = [
      await onControlPlane(over(join(directory, 'control')), name),
      await onWorker(over(join(directory, 'worker')), name),
      await onControlPlane(throughApi, name),
    ];
    for (const id of Object.keys(members))
      row.push(await onControlPlane(over(join(directory, 'peers'), `door-control ${id}\n`), name, id));
    found.push([name, ...row].join(' '));
  }
  assert.equal(found, expected);
});

test.run();
