/** A peer's identity is its Ed25519 key. Its id is derived from the public key, which TLS proves to the other side. */
import { generateKeyPair, generateKeyPairFromSeed, privateKeyFromProtobuf, privateKeyToProtobuf } from '@libp2p/crypto/keys';
import type { PrivateKey } from '@libp2p/interface';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import type { PeerId } from './types.ts';

export interface Identity {
  id: PeerId;
  /** The key in libp2p's protobuf form. Secret. */
  privateKey: Uint8Array;
}

/** `seed`: 32 secret random bytes. */
export async function generateIdentity(seed?: Uint8Array): Promise<Identity> {
  const key = await (seed ? generateKeyPairFromSeed('Ed25519', seed) : generateKeyPair('Ed25519'));
  return { id: peerIdFromPrivateKey(key).toString(), privateKey: privateKeyToProtobuf(key) };
}

/** Throws when the bytes are not a key. */
export function readIdentity(privateKey: Uint8Array): { id: PeerId; key: PrivateKey } {
  const key = privateKeyFromProtobuf(privateKey);
  return { id: peerIdFromPrivateKey(key).toString(), key };
}
