export { generateIdentity } from './identity.ts';
export { createTransport } from './libp2p-transport.ts';
export type * from './types.ts';
