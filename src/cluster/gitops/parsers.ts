/** What GitOps runs in the parser thread, which should load nothing else of it. */
export { referenceParser } from './manifests/kustomization-references.ts';
export { sopsParser } from './manifests/sops/decryption.ts';
