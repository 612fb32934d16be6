/** Opens byte streams to agents: directly to this node's agent, and through the peer to those of other nodes. */

import { addAbortSignal, type Duplex } from 'node:stream';
import type { AgentConnector } from '../../api/streams/agent-link.ts';
import type { Sockets } from '../../host/host.ts';
import { errorMessage } from '../../lib/errors.ts';
import { serviceUnavailable } from '../../machinery/values/status.ts';
import { memberNamed } from '../../records/recorded-members.ts';
import type { StoreReader } from '../../store/types.ts';

export interface StreamConnectorOptions {
  ownNodeName: string;
  agentSocket: string;
  streamsSocket: string;
  store: StoreReader;
  sockets: Sockets;
}

export class StreamConnector implements AgentConnector {
  readonly #options: StreamConnectorOptions;

  constructor(options: StreamConnectorOptions) {
    this.#options = options;
  }

  async connect(nodeName: string, signal: AbortSignal, { isHeld = false } = {}): Promise<Duplex> {
    const { ownNodeName, agentSocket, streamsSocket, store } = this.#options;
    if (nodeName === ownNodeName) return this.#dial(agentSocket, nodeName, signal);
    const member = memberNamed(store, nodeName);
    if (!member) throw serviceUnavailable(`node ${nodeName} is not a member of this cluster`);
    const stream = await this.#dial(streamsSocket, nodeName, signal);
    stream.write(isHeld ? `${member.id} agent held\n` : `${member.id}\n`);
    return stream;
  }

  /** The signal also closes the connection. */
  async #dial(path: string, nodeName: string, signal: AbortSignal): Promise<Duplex> {
    signal.throwIfAborted();
    try {
      return addAbortSignal(signal, await this.#options.sockets.dial(path, signal));
    } catch (error) {
      throw serviceUnavailable(`the agent on node ${nodeName} is unreachable: ${errorMessage(error)}`);
    }
  }
}
