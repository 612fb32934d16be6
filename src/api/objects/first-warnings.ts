/** Bounds the warnings of one request while they are collected. */
import { firstProblems } from '../../machinery/bodies/listed-problems.ts';

/** Further warnings are dropped. */
export const warningsMax = 100;

export const firstWarnings = (texts: Iterable<string> = []): string[] => firstProblems(texts, warningsMax);
