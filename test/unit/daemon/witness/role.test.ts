/** The witness' parts on a full disk, under virtual time. */

import * as assert from 'uvu/assert';
import { LinuxHost } from '../../../../src/cluster/reboot/linux/own-host.ts';
import { InstalledBinary } from '../../../../src/cluster/upgrade/linux/own-program.ts';
import { pathsOf } from '../../../../src/config/paths.ts';
import { createScope } from '../../../../src/daemon/role.ts';
import { snapshotFiles } from '../../../../src/daemon/witness/linux/snapshot-files.ts';
import { witness } from '../../../../src/daemon/witness/role.ts';
import { KontikiError } from '../../../../src/lib/errors.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { lastingFailures } from '../../../../src/machinery/diagnosis/failing-loops.ts';
import type { Transport } from '../../../../src/transport/types.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { fakeSystem } from '../../cluster/reboot/linux/fake-system.ts';
import { MemoryLog, memoryHost } from '../../peer/memory-peer.ts';
import { MemoryNetwork } from '../../peer/memory-transport.ts';

const member = (id: string) => ({ id, nodeName: id, addresses: [id] });
const encode = (value: object) => Buffer.from(JSON.stringify(value));

/** A witness that knows member `a`. Its disk is full once it has started. */
async function started(network: Partial<Transport>) {
  const clock = new ManualClock();
  const dataDir = '/nonexistent/witness';
  const paths = pathsOf(dataDir);
  const stored = new Map([[paths.members, JSON.stringify([member('a')])]]);
  const disk = { isFull: false };
  const host = memoryHost(clock, 1);
  Object.assign(host.files, {
    makeDirectory: () => undefined,
    read: (path: string) => stored.get(path),
    write(path: string, text: string) {
      if (disk.isFull) throw new KontikiError('ENOSPC', path);
      stored.set(path, text);
    },
  });
  const exits: string[] = [];
  const transport = new MemoryNetwork(clock).transport('w');
  const node = await witness.start({
    ...createScope(),
    options: {
      dataDir,
      noteFile: `${dataDir}.member.json`,
      nodeIp: '192.0.2.9',
      isNodeIpGiven: true,
      peerPort: 7420,
      logLevel: 'error',
      program: [],
    },
    identity: { id: 'w', nodeName: 'w', privateKey: '', incarnation: 1, member: true, founder: false, witness: true },
    paths,
    host,
    transport,
    snapshotFiles,
    logger: silentLogger,
    pid: 1,
    program: new InstalledBinary({}),
    ownHost: new LinuxHost(fakeSystem(), host.clock),
    openLog: async () => new MemoryLog(),
    releaseMemory: async () => undefined,
    exit: async (cause) => void exits.push(cause),
    restart: async (reason) => void exits.push(reason),
  });
  disk.isFull = true;
  Object.assign(transport, network);
  return { node, clock, disk, exits, storedMembers: () => JSON.parse(stored.get(paths.members)!) as unknown };
}

test('a removed witness exits even if it cannot record the removal', async () => {
  const { node, clock, exits } = await started({
    refusedBy: () => ['a'],
    request: async () => ({ from: 'a', response: encode({ type: 'standing', member: false }) }),
  });
  await clock.advance(10_000);
  assert.equal(exits, ['removed']);
  await node.close();
});

test('a witness accepts a new member at once, and saves the list when the disk has space again', async () => {
  const members = [member('a'), member('b')];
  const { node, clock, disk, storedMembers } = await started({
    connected: () => ['a'],
    requestFromMember: async () => encode({ type: 'log-members', members }),
  });
  await clock.advance(15_000);
  assert.equal(node.peer.members(), members);
  await clock.advance(40_000);
  assert.ok(lastingFailures(node.failingLoops).some(({ loop }) => loop === 'the member list'));

  disk.isFull = false;
  await clock.advance(15_000);
  assert.equal(storedMembers(), members);
  await node.close();
});

test.run();
