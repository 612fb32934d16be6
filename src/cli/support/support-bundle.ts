/** `kontiki doctor --bundle`: writes what a bug report needs into one file, without secrets. */

import { resolve } from 'node:path';
import type { NodeConfig } from '../../config/config.ts';
import type { Setting } from '../../config/reference.ts';
import { findingCodec } from '../../doctor/codecs.ts';
import type { Finding } from '../../doctor/finding.ts';
import { systemClock } from '../../lib/time/clock.ts';
import { print } from '../terminal/output.ts';
import { withProgress } from '../terminal/progress.ts';
import { stdout } from '../terminal/streams.ts';
import { checkTarget, tarGz, writeNewFile } from './archive.ts';
import { collectBundle, missingText, type Part, reviewNotice } from './bundle.ts';
import { apiParts, daemonParts } from './cluster-parts.ts';
import { hostParts, type LogHints } from './host-parts.ts';
import { configSecrets } from './summaries.ts';

export interface BundleRequest {
  /** Undefined: a name with the node and the time, in the current directory. */
  file: string | undefined;
  config: NodeConfig;
  settings: readonly Setting[];
  log: LogHints;
  /** The checks of `kontiki doctor`, by the file that gets their findings. */
  checks: Record<string, () => Promise<Finding[]>>;
  isJson: boolean;
}

/** The checks wait for unreachable nodes, so they get more time than other parts. */
const checksTimeoutMs = 45_000;

export async function writeSupportBundle({ file, config, settings, log, checks, isJson }: BundleRequest): Promise<void> {
  const time = new Date();
  const stamp = time.toISOString().replaceAll(/[-:]|\.\d+/g, '');
  const target = file ?? `kontiki-support-${config.nodeName}-${stamp}.tar.gz`;
  checkTarget(target);
  const findings = Object.entries(checks).map(
    ([name, check]): Part => ({
      file: name,
      timeoutMs: checksTimeoutMs,
      collect: async () => ({ content: findingCodec.encode(await check()) }),
    }),
  );
  const parts = [...hostParts(config.dataDir, log), ...findings, ...daemonParts(config, settings), ...apiParts(config)];
  const collecting = collectBundle(parts, configSecrets(config), systemClock);
  const { files, missing } = await withProgress('collecting the support bundle', collecting);
  const entries = new Map([...files].map(([name, content]) => [`kontiki-support-${stamp}/${name}`, content]));
  writeNewFile(target, tarGz(entries, time));
  if (isJson) print({ file: resolve(target), missing, notice: reviewNotice });
  else stdout.write(`${missingText(missing)}Wrote the support bundle to ${resolve(target)}\n${reviewNotice}\n`);
}
