/** What systemd and the daemon that it has started tell each other (sd_notify(3)). */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { NodePaths } from '../../config/config.ts';
import { errorCode } from '../../lib/errors.ts';
import { startedAgent } from '../client/agent-start.ts';

const run = promisify(execFile);
const answerMs = 5_000;

export interface ServiceManager {
  /** The daemon is ready, as soon as its agent listens too. */
  tellReady(paths: NodePaths): Promise<void>;
  /** The stop of the daemon takes at most this long, which may be more than the unit allows. */
  tellStopTakes(ms: number): Promise<void>;
  /** Has the daemon stopped and started at once; after a failure systemd would wait. Rejects where that must do. */
  restart(): Promise<void>;
}

/**
 * Must be called before anything else is started, since a container runtime that inherits NOTIFY_SOCKET would hand it to containers. What comes
 * back does nothing where nobody waits for it.
 */
export function takeNotifySocket(): ServiceManager {
  const socket = process.env.NOTIFY_SOCKET;
  delete process.env.NOTIFY_SOCKET;
  // Node.js has no datagrams to Unix sockets. The message counts as this process's, because systemd-notify names its parent.
  const tell = async (what: string) => {
    if (socket) await run('systemd-notify', [what], { env: { ...process.env, NOTIFY_SOCKET: socket } });
  };
  return {
    async tellReady(paths) {
      // An agent that does not start is started again and again: the daemon serves without it.
      if (socket) await startedAgent(paths).catch(() => undefined);
      await tell('--ready');
    },
    tellStopTakes: (ms) => tell(`EXTEND_TIMEOUT_USEC=${ms * 1_000}`),
    async restart() {
      if (!socket) throw new Error('systemd did not start this daemon');
      await run('systemctl', ['restart', '--no-block', 'kontiki'], { timeout: answerMs });
    },
  };
}

/** Whether the whole machine is being switched off or rebooted, not only its daemon stopped. A container with Kontiki ends with the daemon. */
export async function isMachineEnding(systemctl = 'systemctl'): Promise<boolean> {
  if (process.env.KONTIKI_CONTAINER) return true;
  // It ends with an error unless all is well, and says the state in any case.
  const { stdout } = await run(systemctl, ['is-system-running'], { timeout: answerMs }).catch((error) => {
    if (errorCode(error) === 'ENOENT') return { stdout: '' };
    return error as { stdout: string };
  });
  return stdout.trim() === 'stopping';
}
