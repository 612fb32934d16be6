/** systemd notifications (sd_notify(3)). */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { NodePaths } from '../../config/config.ts';
import { notifySystemd } from '../../host/linux/notify-systemd.ts';
import { startedAgent } from '../client/agent-start.ts';

const run = promisify(execFile);
const responseMs = 5_000;

export interface ServiceManager {
  /** Reports readiness once the agent is listening, too. */
  notifyReady(paths: NodePaths): Promise<void>;
  /** Extends the stop timeout, which may exceed the unit's limit. */
  extendStopTimeout(ms: number): Promise<void>;
  /** Requests an immediate restart; after a failure systemd would delay it. Rejects if systemd did not start the daemon. */
  restart(): Promise<void>;
}

/**
 * Call before starting anything else: a container runtime that inherits NOTIFY_SOCKET would pass it to containers. Without that
 * socket, the notifications are no-ops.
 */
export function takeNotifySocket(): ServiceManager {
  const socket = process.env.NOTIFY_SOCKET;
  delete process.env.NOTIFY_SOCKET;
  const notify = async (what: string) => {
    if (socket) await notifySystemd(socket, what);
  };
  return {
    async notifyReady(paths) {
      // A failing agent is restarted repeatedly; the daemon serves without it.
      if (socket) await startedAgent(paths).catch(() => undefined);
      await notify('READY=1');
    },
    extendStopTimeout: (ms) => notify(`EXTEND_TIMEOUT_USEC=${ms * 1_000}`),
    async restart() {
      if (!socket) throw new Error('systemd did not start this daemon');
      await run('systemctl', ['restart', '--no-block', 'kontiki'], { timeout: responseMs });
    },
  };
}
