/** The release binary of a node. It is a few bytes that name a version; all versions run today's code. */
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { headOf } from '../../../../src/cluster/upgrade/linux/binary-store.ts';
import { InstalledBinary } from '../../../../src/cluster/upgrade/linux/own-program.ts';
import { readIfExists } from '../../../../src/host/linux/durable-file.ts';
import { syncNow } from '../../../../src/lib/files/sync.ts';

const trialStartsMax = 2;

export const binaryOf = (version: string) => `#!/bin/sh\n# Kontiki ${version} for amd64:\n KONTIKI_BUILD=b${version} exec \n`;

const headIn = (file: string) => headOf(readFileSync(file, 'latin1'));

class SimBinary extends InstalledBinary {
  override async versionOf(suffix: '.next' | '.old'): Promise<string> {
    return headIn(`${this.file}${suffix}`)!.version;
  }

  /** All versions accept the same keys. */
  override async checkConfig(): Promise<void> {}

  override async settingsRefusal(): Promise<undefined> {}
}

/** Chooses the binary as the trial script of an upgrade does, without that script's timeouts. */
export function launch(file: string): InstalledBinary {
  if (!existsSync(file)) {
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, binaryOf('2.0.0'), { flush: true });
  }
  if (!headIn(file)) {
    const starts = `${readIfExists(`${file}.starts`) ?? ''}x`;
    writeFileSync(`${file}.starts`, starts);
    if (starts.length <= trialStartsMax) rmSync(`${file}.works`, { force: true });
    else {
      renameSync(`${file}.old`, file);
      syncNow(dirname(file));
    }
  }
  const started = headIn(file) ? file : `${file}.next`;
  const env = { KONTIKI_FILE: started, KONTIKI_BUILD: headIn(started)!.build, KONTIKI_SERVICE: 'systemd' };
  return new SimBinary(env);
}
