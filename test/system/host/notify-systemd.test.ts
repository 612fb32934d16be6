import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import * as assert from 'uvu/assert';
import { notifySystemd } from '../../../src/host/linux/notify-systemd.ts';
import { test } from '../../support/uvu.ts';

/** Prints a line once it listens, and then the sender and the text of one message. */
const listener = `
import socket, struct, sys
listener = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
listener.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
listener.bind('\\0' + sys.argv[1])
print(flush=True)
text, [(_, _, credentials)], _, _ = listener.recvmsg(100, 100)
print(struct.unpack('3i', credentials)[0], text.decode())`;

test('a message reaches an abstract socket in the name of this process', async () => {
  const name = `kontiki-notify-${process.pid}`;
  const { stdout } = spawn('python3', ['-c', listener, name], { stdio: ['ignore', 'pipe', 'inherit'] });
  const lines = createInterface({ input: stdout })[Symbol.asyncIterator]();
  await lines.next();

  await notifySystemd(`@${name}`, 'READY=1');
  assert.is((await lines.next()).value, `${process.pid} READY=1`);
});

test.run();
