/** Calls the container runtime at `agent.runtimeEndpoint`. */

import { tryParse } from '../../lib/collections/json.ts';
import { about } from '../../machinery/diagnosis/findings.ts';
import { call } from '../../protocols/grpc/client.ts';
import { isGrpcError } from '../../protocols/grpc/grpc-error.ts';
import { AgentError } from '../errors.ts';
import { type CallName, calls, pathOf, type RequestOf, type ResponseOf } from './calls.ts';

/** The kubelet's timeout. Does not apply to pulls, execs and stops. */
const timeoutMs = 120_000;

export class CriClient {
  readonly endpoint: string;
  readonly #socket: string;

  constructor(endpoint: string) {
    this.endpoint = endpoint;
    this.#socket = endpoint.replace(/^unix:\/\//, '');
  }

  /** Rejects with GrpcError; AgentError 'RuntimeAway' when no container runtime responds there. */
  async call<Name extends CallName>(
    name: Name,
    request: RequestOf<Name>,
    options: { timeoutMs?: number; signal?: AbortSignal } = {},
  ): Promise<ResponseOf<Name>> {
    try {
      const response = await call(this.#socket, pathOf(name), calls[name], request as object, { timeoutMs, ...options });
      return response as ResponseOf<Name>;
    } catch (error) {
      if (!isGrpcError(error, 'Unavailable', 'Unimplemented') && !(name === 'Version' && isGrpcError(error))) throw error;
      const why = String(error.fields.description);
      const fields = { name, ...about({ type: 'runtime-away', endpoint: this.endpoint }) };
      throw new AgentError('RuntimeAway', `the container runtime at ${this.endpoint} is unreachable: ${why}`, fields, error);
    }
  }
}

/** Parses a JSON object from the `info` of a verbose response; empty if the runtime has none. */
export function infoOf(info: Record<string, string> | undefined, name = 'info'): Record<string, unknown> {
  return (tryParse(info?.[name] ?? '{}') ?? {}) as Record<string, unknown>;
}
