export { TransportError, type TransportErrorCode } from './errors.ts';
export { generateIdentity } from './identity.ts';
export { createTransport, type TransportOptions } from './libp2p-transport.ts';
export type * from './types.ts';
