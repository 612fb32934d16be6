/** HTTP/2 is native code with real timers. So a simulated worker relays each read over an HTTP/1.1 connection of its own. */
import http, { type OutgoingHttpHeaders } from 'node:http';
import { SharedConnection } from '../../../../src/api/relay/shared-connection.ts';
import { replace } from '../kernel/intercept/replace.ts';

replace(
  SharedConnection.prototype,
  'get',
  async function (this: SharedConnection, _process, path: string, headers: OutgoingHttpHeaders, signal: AbortSignal) {
    const socket = await this.connect(signal);
    return new Promise((resolve, reject) => {
      http.get({ createConnection: () => socket, path, headers, signal }, resolve).on('error', reject);
    });
  },
);
