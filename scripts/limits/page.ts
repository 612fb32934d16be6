/** Generates docs/reference/limits.md from limits.template. */
import { readFileSync, writeFileSync } from 'node:fs';
import { evaluate } from './constants.ts';

export const limitsPage = 'docs/reference/limits.md';
export const limitsTemplate = 'scripts/limits/limits.template';
/** A placeholder: `{FORMAT EXPRESSION}`. constants.ts explains the expression. */
export const placeholder = /\{(\S+) ([^{}]+)\}/g;

const count = (value: number): string => value.toLocaleString('en-US');

function duration(ms: number): string {
  if (ms > 86_400_000 && ms % 86_400_000 === 0) return `${count(ms / 86_400_000)} days`;
  if (ms >= 3_600_000 && ms % 3_600_000 === 0) return `${ms / 3_600_000} h`;
  if (ms > 60_000 && ms % 60_000 === 0) return `${ms / 60_000} min`;
  return ms >= 1_000 ? `${count(ms / 1_000)} s` : `${ms} ms`;
}

function size(bytes: number): string {
  const power = [3, 2, 1].find((exponent) => bytes % 1024 ** exponent === 0) ?? 0;
  return `${count(bytes / 1024 ** power)} ${['bytes', 'KiB', 'MiB', 'GiB'][power]}`;
}

/** The formats, named by the unit of the constant. */
const formats: Record<string, (value: number) => string> = {
  n: count,
  ms: duration,
  s: (seconds) => duration(seconds * 1_000),
  bytes: size,
  share: (share) => `${count(share * 100)} %`,
};

export function renderLimits(): string {
  return readFileSync(limitsTemplate, 'utf8').replace(placeholder, (whole: string, name: string, expression: string) => {
    const format = formats[name];
    if (!format) throw new Error(`unknown format in ${whole}; use one of ${Object.keys(formats).join(', ')}`);
    return format(evaluate(expression));
  });
}

if (import.meta.main) writeFileSync(limitsPage, renderLimits());
