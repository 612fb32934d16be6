/** The findings about a bucket's versioning and lifecycle rules. Pure. */
import type { TargetAdvice } from '../backup/target.ts';
import { type Finding, hint, warning } from './finding.ts';

export const adviceFindings = (advice: readonly TargetAdvice[]): Finding[] =>
  advice.map(({ code, message, fix }) =>
    (code === 'KeepsVersions' || code === 'ExpiresBackups' ? warning : hint)('backups', message, fix),
  );
