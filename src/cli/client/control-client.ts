/** Calls the control socket of this node's daemon, and the socket of its agent. */

import { dirname } from 'node:path';
import { pathsOf } from '../../config/config.ts';
import { runningDaemon } from '../../data-dir/cli.ts';
import { errorCode, tolerating } from '../../lib/errors.ts';
import { missingKubeconfigText } from '../../machinery/commands/kubeconfig/file.ts';
import { controlClient } from '../../rpc/control-client.ts';
import { CliError } from '../terminal/errors.ts';
import { rootFix } from '../terminal/failure-text.ts';
import { noDaemonText } from './local-cluster.ts';

/** They throw CliError 'DaemonNotRunning' or 'DaemonStarting' when nothing listens. */
export const { callDaemon, requestJson, requestStream } = controlClient((error, socketPath) => {
  if (['ENOENT', 'ECONNREFUSED'].includes(errorCode(error) ?? '')) return notListening(socketPath);
  if (errorCode(error) !== 'EACCES') return undefined;
  return new CliError('NotRoot', missingKubeconfigText() ?? `only root can connect to the daemon${rootFix()}`, {}, error);
});

/** All sockets are in `run` of the data directory. */
function notListening(socketPath: string): CliError {
  const paths = pathsOf(dirname(dirname(socketPath)));
  const pid = tolerating(['EACCES'], () => runningDaemon(paths));
  if (pid === undefined) return new CliError('DaemonNotRunning', noDaemonText(socketPath));
  if (socketPath === paths.agentSocket)
    return new CliError(
      'DaemonStarting',
      `the agent does not listen on ${socketPath}: it is starting or restarting; see kontiki logs`,
    );
  return new CliError(
    'DaemonStarting',
    `the daemon (PID ${pid}) is still starting, and may be waiting for other nodes; see kontiki logs`,
  );
}
