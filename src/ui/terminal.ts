/** A shell in a container, on a page of its own: xterm.js needs style elements, which the other pages forbid. */
import '@xterm/xterm/css/xterm.css';
import './terminal.css';
import { FitAddon } from '@xterm/addon-fit';
import { Terminal } from '@xterm/xterm';
import { signOutKey } from './client/sign-out-key.ts';

/** Kubernetes' channels: the first byte of each frame. */
const [stdin, stdout, stderr, failure, resize] = [0, 1, 2, 3, 4];
/** The best shell that the image has. */
const shell = ['sh', '-c', 'if command -v bash >/dev/null 2>&1; then exec bash; else exec sh; fi'];

const parameters = new URLSearchParams(location.search);
const [namespace = '', pod = '', container = ''] = ['namespace', 'pod', 'container'].map((name) => parameters.get(name) ?? '');
document.title = `${pod} · Kontiki`;

const terminal = new Terminal({ cursorBlink: true, screenReaderMode: true, fontSize: 14 });
const fit = new FitAddon();
terminal.loadAddon(fit);
terminal.open(document.getElementById('terminal') as HTMLElement);
fit.fit();
terminal.focus();

const query = new URLSearchParams({ container, stdin: 'true', stdout: 'true', tty: 'true' });
for (const word of shell) query.append('command', word);
const path = `/api/v1/namespaces/${encodeURIComponent(namespace)}/pods/${encodeURIComponent(pod)}/exec?${query}`;
const socket = new WebSocket(`wss://${location.host}${path}`, 'v5.channel.k8s.io');
socket.binaryType = 'arraybuffer';

const encoder = new TextEncoder();
function send(channel: number, text: string): void {
  if (socket.readyState !== WebSocket.OPEN) return;
  const bytes = encoder.encode(text);
  const frame = new Uint8Array(bytes.length + 1);
  frame[0] = channel;
  frame.set(bytes, 1);
  socket.send(frame);
}

const sendSize = () => send(resize, JSON.stringify({ Width: terminal.cols, Height: terminal.rows }));
let hasOpened = false;
let end = '';
/** What was typed before the socket opened. The browser's timeout for connecting bounds it. */
let typedAhead = '';
socket.addEventListener('open', () => {
  hasOpened = true;
  sendSize();
  if (typedAhead) send(stdin, typedAhead);
});
socket.addEventListener('message', ({ data }: MessageEvent<ArrayBuffer>) => {
  const bytes = new Uint8Array(data);
  const rest = bytes.subarray(1);
  if (bytes[0] === stdout || bytes[0] === stderr) terminal.write(rest);
  if (bytes[0] === failure) end = (JSON.parse(new TextDecoder().decode(rest)) as { message?: string }).message ?? '';
});
socket.addEventListener('close', () => {
  const refused = 'Cannot open a shell: the container is not running, or you have no permission to exec into it.';
  terminal.write(`\r\n\x1b[2m${hasOpened ? `The shell has exited. ${end}` : refused}\x1b[0m\r\n`);
});
terminal.onData((text) => {
  if (socket.readyState === WebSocket.CONNECTING) typedAhead += text;
  else send(stdin, text);
});
terminal.onResize(sendSize);
addEventListener('resize', () => fit.fit());
// The node closes the shell with its session, but hears of a sign-out only while it has a quorum.
addEventListener('storage', ({ key, newValue }) => {
  if (key !== signOutKey || newValue === null) return;
  socket.close();
  terminal.reset();
});
