/** User certificates, renewal of the CA, and rotation of all keys. */
export { adoptCa, isCaOld, renewedCa } from './ca-renewal.ts';
export { accessHandlers, pkiCallsPart, serverUrl } from './calls.ts';
export { lostSinceMs } from './former-cas.ts';
export { issuerPart, keyRotationPart, workerKeysPart } from './part.ts';
export { rotationProgress } from './progress.ts';
