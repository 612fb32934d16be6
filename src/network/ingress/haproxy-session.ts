/** A connection to haproxy's command socket. All its commands reach the same worker, also while a reload replaces that. */
import { connect, type Socket } from 'node:net';
import { HostError } from '../../host/errors.ts';

export const responseTimeoutMs = 5_000;
const prompt = '\n> ';

export const notResponding = () => new HostError('CommandFailed', 'haproxy is not responding', { program: 'haproxy' });

export class HaproxySession implements Disposable {
  readonly #socket: Socket;
  readonly #output: AsyncIterator<string>;
  #hasPrompt = false;

  constructor(path: string) {
    this.#socket = connect(path).setEncoding('utf8');
    this.#socket.setTimeout(responseTimeoutMs, () => this.#socket.destroy(notResponding()));
    this.#output = this.#socket[Symbol.asyncIterator]();
  }

  /** For commands of one line. */
  async request(command: string): Promise<string> {
    if (!this.#hasPrompt) await this.#exchange('prompt');
    this.#hasPrompt = true;
    return this.#exchange(command);
  }

  async #exchange(command: string): Promise<string> {
    this.#socket.write(`${command}\n`);
    let response = '';
    while (!response.endsWith(prompt)) {
      const { done, value } = await this.#output.next();
      if (done) throw notResponding();
      response += value;
    }
    return response.slice(0, -prompt.length);
  }

  [Symbol.dispose](): void {
    this.#socket.destroy();
  }
}
