/** Applies the rules of table.ts. Every request passes through here before it reaches a handler. */

import { NodeError } from '../lib/node-error.ts';
import { holdsState, isWitness } from '../records/cluster-records.ts';
import { decodeCallRequest, encodeCallResponse } from './codecs.ts';
import { type Call, type CallingNode, type CallName, calls, type FindMakers, type Handlers } from './table.ts';

export type Caller = 'root' | 'admin' | CallingNode;

export function roleOf(node: CallingNode): 'peer' | 'worker' | 'witness' {
  if (isWitness(node)) return 'witness';
  return holdsState(node) ? 'peer' : 'worker';
}

export interface AuthorizedCall {
  bytesMax: number;
  /** Takes and returns the wire format. Rejects with NodeError 'MemberRefused' if the caller may not make this particular request. */
  handle(request: unknown, signal: AbortSignal, makers?: FindMakers, author?: string): Promise<unknown>;
}

/** Undefined if there is no such call or handler, or if the caller may never make it. */
export function authorize(handlers: Partial<Handlers>, name: string, caller: Caller): AuthorizedCall | undefined {
  if (!Object.hasOwn(calls, name)) return undefined;
  // Here a request from the wire is assumed to have its declared type.
  const call = calls[name as CallName] as Call<unknown, unknown>;
  const handler = handlers[name as CallName] as Handlers['GET /status'] | undefined;
  const [role, node] = typeof caller === 'string' ? [caller] : [roleOf(caller), caller];
  const rule = call[role];
  if (!handler || !rule) return undefined;
  return {
    bytesMax: call.bytesMax,
    async handle(request, signal, makers, author) {
      const given = typeof request === 'object' && request !== null ? decodeCallRequest(name as CallName, request) : {};
      const allowed = rule === true ? given : node && rule(given, node);
      if (allowed) return encodeCallResponse(name as CallName, await handler(allowed, signal, node, makers, author));
      const onlyItself = `${node?.nodeName} is a worker node and may only make requests about itself`;
      throw new NodeError('MemberRefused', role === 'witness' ? 'a witness may not pass on this request' : onlyItself);
    },
  };
}

/** For handlers: validates a string field of a request. */
export function required(value: string | undefined, field: string): string {
  if (typeof value !== 'string') throw new Error(`${field} is required`);
  return value;
}
