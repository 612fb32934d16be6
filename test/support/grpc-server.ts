/** Serves the gRPC calls of CSI drivers on a Unix socket. */
import { type CallName, calls } from '../../src/protocols/csi/calls.ts';
import { type GrpcServer, serveGrpc as serve } from '../../src/protocols/grpc/server.ts';

export type { GrpcServer };
export type Respond = (name: CallName, request: Record<string, unknown>) => Promise<object>;

export function serveGrpc(socket: string, respond: Respond): Promise<GrpcServer> {
  return serve(socket, (name) => {
    const method = calls[name as CallName];
    return method && { method, handle: (request) => respond(name as CallName, request) as never };
  });
}
