/** The exec and attach interface for the streams server. Implementations depend on the container runtime. */
import type { ExecTarget } from '../runtime/types.ts';
import type { FrameSocket } from './frame-socket.ts';
import type { AttachTarget } from './targets.ts';

export interface StreamFlags {
  stdin: boolean;
  stdout: boolean;
  stderr: boolean;
  tty: boolean;
}

export interface ExecRequest extends StreamFlags {
  target: ExecTarget;
  argv: string[];
}

/** `head` is what the client has sent already. Each resolves when the session is over. */
export interface Sessions {
  /** Runs a command in a container. */
  exec(request: ExecRequest, socket: FrameSocket, head: Buffer): Promise<void>;
  /** Connects to the standard streams of its first process. */
  attach(found: AttachTarget, flags: StreamFlags, socket: FrameSocket, head: Buffer): Promise<void>;
}
