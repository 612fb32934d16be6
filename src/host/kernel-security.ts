/** The security modules enabled in the running kernel. They change only with a reboot. */
import { existsSync, readFileSync } from 'node:fs';

export interface KernelSecurity {
  apparmor: boolean;
  selinux: boolean;
}

const selinuxMode = '/sys/fs/selinux/enforce';
const known: Partial<KernelSecurity> = {};

/** Read on first use: the CLI loads this file on systems other than Linux too. */
export const kernelSecurity: KernelSecurity = {
  get apparmor() {
    known.apparmor ??= switchedOn('/sys/module/apparmor/parameters/enabled');
    return known.apparmor;
  },
  get selinux() {
    known.selinux ??= existsSync(selinuxMode);
    return known.selinux;
  },
};

/** An administrator can change this at any time. */
export const isSelinuxEnforcing = (): boolean => kernelSecurity.selinux && switchedOn(selinuxMode);

function switchedOn(file: string): boolean {
  return existsSync(file) && ['Y', '1'].includes(readFileSync(file, 'utf8').trim());
}
