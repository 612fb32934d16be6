import { KontikiError } from '../lib/errors.ts';

export type TransportErrorCode =
  /** The member is not connected now. Dialing continues. */
  | 'NotConnected'
  /** The other side does not know this peer as a member (yet). */
  | 'NotMember'
  /** The other side has no handler for that service. */
  | 'NoSuchService'
  /** The stream was reset, or its connection was lost, before its end. */
  | 'StreamReset'
  /** The other side has sent no keepalive for too long. */
  | 'Silent'
  /** The bytes do not follow the protocol, or exceed a limit. */
  | 'BadFrame'
  /** A request could not be sent, or got no response. */
  | 'RequestFailed'
  /** The other side failed to authenticate. */
  | 'BadCertificate'
  /** The other side runs a release that cannot share a cluster with this one. */
  | 'TooOld'
  | 'Closed';

export class TransportError extends KontikiError<TransportErrorCode> {
  override readonly name = 'TransportError';
}
