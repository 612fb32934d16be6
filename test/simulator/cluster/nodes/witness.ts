/** Starts a witness as src/daemon/witness/linux does. */
import type { Joining } from '../../../../src/cluster/membership/node.ts';
import type { OwnHost } from '../../../../src/cluster/reboot/node.ts';
import type { Program } from '../../../../src/cluster/upgrade/linux/own-program.ts';
import { type NodeConfig, pathsOf } from '../../../../src/config/config.ts';
import { createScope } from '../../../../src/daemon/role.ts';
import { prepareWitness } from '../../../../src/daemon/witness/linux/enter.ts';
import '../../../../src/daemon/witness/linux/become-member.ts';
import { snapshotFiles } from '../../../../src/daemon/witness/linux/snapshot-files.ts';
import { witness } from '../../../../src/daemon/witness/role.ts';
import { readIdentity } from '../../../../src/data-dir/identity.ts';
import { peerAddress } from '../../../../src/lib/net/addresses.ts';
import type { SimProcess } from '../kernel/index.ts';
import { DurabilityAudit } from './durability.ts';
import { smallLimits } from './limits.ts';
import type { Network } from './network.ts';
import { SimTransport } from './transport.ts';

interface Start {
  config: NodeConfig;
  join: Joining | undefined;
  program: Program;
  ownHost: OwnHost;
  exit(cause: string): void;
}

export async function startWitness(process: SimProcess, network: Network, { config, join, program, ownHost, exit }: Start) {
  const { host, logger, pid } = process;
  const { dataDir, noteFile, nodeIp, peer } = config;
  const paths = pathsOf(dataDir);
  const identity = () => readIdentity(host.files, paths)!;
  const openTransport = async () => new SimTransport(network, process, identity().id, peerAddress(nodeIp, peer.port));
  const passes = async () => undefined;
  await prepareWitness(config, join, { host, logger, openTransport, chooseNodeIp: passes, checkStart: passes });

  const audit = new DurabilityAudit(process, paths);
  const scope = createScope();
  const end = (cause: string) => scope.close().finally(() => exit(cause));
  const started = await witness.start({
    ...scope,
    options: { dataDir, noteFile, nodeIp, isNodeIpGiven: true, peerPort: peer.port, logLevel: 'debug', program: [] },
    paths,
    identity: identity(),
    host,
    logger,
    pid,
    program,
    ownHost,
    transport: audit.watchMessages(await openTransport()),
    snapshotFiles,
    exit: end,
    restart: () => end('restart'),
    openLog: () => audit.openLog(),
    logEntriesMax: smallLimits.get(process.world)?.logEntriesMax,
    releaseMemory: passes,
  });
  const beginHostShutdown = () => started.peer.shutdown.waitForOthers(config.agent.shutdownGracePeriodSeconds * 1_000);
  return { stop: scope.close, beginHostShutdown };
}
