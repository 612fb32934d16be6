/** sd_notify(3). Node.js has no Unix datagram sockets, and Debian's SELinux policy denies them to systemd-notify. */
import { promisify } from 'node:util';
import { namedArguments, perlProgram } from './perl/programs.ts';
import { namedCalls } from './perl/system-call-table.ts';
import { execFile } from './processes/spawn.ts';

/** `socket` is the value of NOTIFY_SOCKET. */
export async function notifySystemd(socket: string, message: string): Promise<void> {
  const args = namedArguments({ ...namedCalls('sendmsg'), socket, message });
  await promisify(execFile)('perl', [perlProgram('notify-systemd.pl'), ...args], {});
}
