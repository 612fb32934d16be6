export { EncryptedStore } from './encryption/encrypted-store.ts';
export { encryptedBy, namedBySecret } from './encryption/envelope.ts';
export {
  type ClusterKeys,
  decodeKeys,
  encodeKeys,
  encryptionKeysKey,
  firstKeys,
  rewrapped,
  unwrapKeys,
} from './encryption/key-record.ts';
export { KeyRing } from './encryption/key-ring.ts';
export { rotateEncryptionKey, runRewriteLoop } from './encryption/rewriting.ts';
export { StoreError } from './errors.ts';
export { readImage, reviseImage, type StoreImage, type StoreRevision, surveySnapshot, writeImage } from './offline-image.ts';
export { compareKeys } from './ordered-records.ts';
export { originCondition } from './origin.ts';
export { forgottenRequestKey, requestIdSince } from './request-window.ts';
export { snapshotChunkBytesMax } from './snapshot.ts';
export { type LogEntry, Store, type StoreOptions } from './store.ts';
export { decodeTransaction, encodeTransaction, joinTransactions, operationsMax, splitTransactions } from './transaction.ts';
export type * from './types.ts';
