/** Finds the binaries that GitOps runs. A package's launcher puts those that it includes first on PATH. */
import { findProgram } from '../../../host/linux/processes/find-program.ts';

export const installPages: Partial<Record<string, string>> = {
  helm: 'https://helm.sh/docs/intro/install/',
  kustomize: 'https://kubectl.docs.kubernetes.io/installation/kustomize/',
};

export function notInstalled(name: string): string {
  const message = `${name} is not installed on the leader: install it on PATH on all control-plane nodes`;
  const page = installPages[name];
  return page ? `${message}; see ${page}` : message;
}

/** The kustomize in kubectl stands in for a missing one. As in Flux, a kustomization may name files outside its own directory. */
export function kustomizeCommand(directory: string, usesHelm: boolean): [string, ...string[]] {
  const options = ['--load-restrictor=LoadRestrictionsNone', ...(usesHelm ? ['--enable-helm'] : []), directory];
  return !findProgram('kustomize') && findProgram('kubectl')
    ? ['kubectl', 'kustomize', ...options]
    : ['kustomize', 'build', ...options];
}
