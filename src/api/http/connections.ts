/** The sources of API connections: the TLS port, members that relay requests, and clients forwarded by other nodes. */
import type { TlsFiles } from '../../machinery/access/credentials.ts';
import type { User } from '../requests/user.ts';

/** Issues a server certificate for these names. */
export type CertificateFor = (names: readonly string[]) => Promise<TlsFiles>;

export interface ListenOptions {
  host: string;
  port: number;
  tls: TlsFiles;
  /** Required for `takeClient`. */
  certificateFor?: CertificateFor;
}

/** A client connection forwarded by another node. */
export interface ForwardedClient {
  /** The names by which clients reach that node. */
  names: readonly string[];
  /** The client's address, as reported by that node. */
  address: string;
  /** Sets whether the connection waits for that node in an outage. */
  hold?: ((isHeld: boolean) => void) | undefined;
}

/** A member that relays requests. */
export interface MemberCaller {
  /** The identity of the member's agent. */
  user: User;
  /** Whether it may assert the user of a relayed request. */
  namesUsers: boolean;
}
