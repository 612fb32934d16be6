/** The witness process: one thread that runs the parts of role.ts. enter.ts execs it in place of `kontiki up`, through start.ts. */

import { LinuxHost } from '../../../cluster/reboot/linux/own-host.ts';
import { ownSystem } from '../../../cluster/reboot/linux/system.ts';
import { InstalledBinary, replacedCode } from '../../../cluster/upgrade/linux/own-program.ts';
import { pathsOf } from '../../../config/paths.ts';
import { FileLogStorage } from '../../../consensus/index.ts';
import { cloneRefusalHandler } from '../../../data-dir/clone-file.ts';
import { readIdentity } from '../../../data-dir/identity.ts';
import { releaseLock, takeLock } from '../../../data-dir/linux/lock.ts';
import { linuxHost } from '../../../host/linux/index.ts';
import { notifySystemd } from '../../../host/linux/notify-systemd.ts';
import { isHostShuttingDown, keepStopOrder } from '../../../host/linux/shutdown.ts';
import { createLogger } from '../../../lib/logging/logger.ts';
import { peerAddress } from '../../../lib/net/addresses.ts';
import type { Peer } from '../../../peer/peer.ts';
import { createTransport } from '../../../transport/index.ts';
import { createScope } from '../../role.ts';
import { witness } from '../role.ts';
import type { WitnessOptions } from '../witness-options.ts';
import { returnPages } from './return-pages.ts';
import { snapshotFiles } from './snapshot-files.ts';

const exitCodes = { stopped: 0, removed: 0, replaced: replacedCode, failed: 70 };
/** The stop timeout, beyond the grace period. */
const stopMs = 60_000;

const options = JSON.parse(process.argv.at(-1) ?? '') as WitnessOptions;
const paths = pathsOf(options.dataDir);
const host = linuxHost();
const identity = readIdentity(host.files, paths);
if (!identity?.witness) throw new Error(`${options.dataDir} is not a witness's data directory`);
const logger = createLogger('witness', options.logLevel).child({ node: identity.nodeName });
const scope = createScope();
takeLock(paths);
scope.defer(() => releaseLock(paths));
let closing: Promise<void> | undefined;
let peer: Peer | undefined;
const stopOrder = keepStopOrder(logger);

async function exit(cause: keyof typeof exitCodes): Promise<void> {
  closing ??= scope.close();
  await closing.catch((error: unknown) => logger.error({ error }, 'failed to stop cleanly'));
  process.exit(exitCodes[cause]);
}

async function stop(): Promise<void> {
  const { shutdownGraceMs } = options;
  await stopOrder.stop();
  if (shutdownGraceMs && (await isHostShuttingDown())) {
    notify(`EXTEND_TIMEOUT_USEC=${(shutdownGraceMs + stopMs) * 1_000}`);
    await peer?.shutdown.waitForOthers(shutdownGraceMs);
  }
  await exit('stopped');
}

function notify(message: string): void {
  const socket = process.env.NOTIFY_SOCKET;
  if (socket) notifySystemd(socket, message).catch((error) => logger.warn({ error }, 'failed to notify systemd'));
}

async function restart(reason: string): Promise<void> {
  if (closing) return;
  logger.warn({ reason }, 'restarting the witness');
  closing = scope.close();
  await closing;
  const command = [...options.program, ...process.argv.slice(2, -1)];
  process.execve?.(command[0]!, command, process.env as Record<string, string>);
}

const handleRefusal = cloneRefusalHandler(host.files, { ...options, id: identity.id }, logger);
const transport = await createTransport({
  privateKey: Buffer.from(identity.privateKey, 'base64'),
  listen: [peerAddress(options.nodeIp, options.peerPort)],
  announce: options.externalIp ? [peerAddress(options.externalIp, options.peerPort)] : [],
  onCloned(otherIp) {
    const { code, message } = handleRefusal(otherIp);
    logger.error({ code }, message);
    void exit('failed');
  },
  logger: logger.child({ part: 'transport' }),
  clock: host.alignedClock,
});
for (const signal of ['SIGTERM', 'SIGINT'] as const) process.once(signal, () => void stop());
try {
  const started = await witness.start({
    ...scope,
    options,
    paths,
    identity,
    host,
    logger,
    transport,
    snapshotFiles,
    exit,
    restart,
    pid: process.pid,
    program: new InstalledBinary(),
    ownHost: new LinuxHost(ownSystem(), host.clock),
    openLog: () => FileLogStorage.open(paths.raft),
    releaseMemory: returnPages,
  });
  peer = started.peer;
  logger.info({ peer: identity.id }, 'the witness is ready');
  notify('READY=1');
} catch (error) {
  // A start fails when the witness is closed meanwhile. The closing code exits the process.
  if (!closing) throw error;
}
