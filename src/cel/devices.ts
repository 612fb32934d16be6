/** DRA device selectors: expressions over `device`, with its driver, and its attributes and capacity grouped by domain. */

import { CelEnvironment, type CelProgram } from './environment.ts';
import { CelError, evaluationError } from './errors.ts';
import { quantity, version } from './library/amounts.ts';
import { keyForm, ValueMap } from './maps.ts';
import { type CelType, celTypes, mapOf, objectOf } from './types.ts';
import type { CelValue } from './values.ts';

/** What a driver publishes about a device, keyed by names such as `model` or `example.com/model`. */
export interface DeviceFacts {
  driver: string;
  attributes?: Readonly<Record<string, { int?: number | bigint; bool?: boolean; string?: string; version?: string }>>;
  capacity?: Readonly<Record<string, { value: string }>>;
  allowMultipleAllocations?: boolean;
}

/** The limit on a device's attributes plus capacities, which bounds the cost of expressions. */
const factsMax = 32;
/** Validation limits names and values to this length, or less. Without it, `matches` would exceed the cost limit. */
const maxSize = 64;
const nameType = { ...celTypes.string, maxSize };
const byDomain = (value: CelType) => mapOf(nameType, mapOf(nameType, value, factsMax), factsMax);
const deviceType = objectOf('kubernetes.DRADevice', {
  driver: nameType,
  attributes: byDomain({ ...celTypes.dyn, maxSize, isBoundedAsField: true }),
  capacity: byDomain(celTypes.quantity),
  allowMultipleAllocations: celTypes.bool,
});
const environment = new CelEnvironment({ variables: { device: deviceType } });

/** Throws CelError `Compilation`. */
export function compileDeviceSelector(text: string): CelProgram {
  const program = environment.compile(text);
  if (program.type.kind === 'bool' || program.type.kind === 'dyn') return program;
  throw new CelError('ResultType', `must evaluate to bool or the unknown type, not ${program.type.kind}`);
}

/** The highest cost of one evaluation. */
export const deviceSelectorCost = (program: CelProgram): number => program.estimateCost(deviceType);

const nothing = ValueMap.of([]);

/** Returns an empty map for any domain in which the device has no entries. */
class DomainMap extends ValueMap {
  override get(key: CelValue): CelValue | undefined {
    return typeof key === 'string' ? (super.get(key) ?? nothing) : undefined;
  }

  override has(key: CelValue): boolean {
    return super.get(key) !== undefined;
  }
}

/** Unqualified names belong to the driver's domain. */
function grouped<T>(facts: Readonly<Record<string, T>> | undefined, driver: string, convert: (fact: T) => CelValue): DomainMap {
  const domains = new Map<string, [CelValue, CelValue][]>();
  for (const [name, fact] of Object.entries(facts ?? {})) {
    const slash = name.indexOf('/');
    const domain = slash < 0 ? driver : name.slice(0, slash);
    domains.getOrInsert(domain, []).push([name.slice(slash + 1), convert(fact)]);
  }
  return new DomainMap(new Map([...domains].map(([domain, pairs]) => [keyForm(domain) as string, [domain, ValueMap.of(pairs)]])));
}

/** The value of the variable `device`. Throws CelError `Evaluation`. */
export function deviceValue({ driver, attributes, capacity, allowMultipleAllocations = false }: DeviceFacts): CelValue {
  return ValueMap.of([
    ['driver', driver],
    [
      'attributes',
      grouped(attributes, driver, (attribute): CelValue => {
        if (attribute.int !== undefined) return BigInt(attribute.int);
        if (attribute.version !== undefined) return version(attribute.version);
        const value = attribute.bool ?? attribute.string;
        if (value === undefined) throw evaluationError('unsupported attribute value');
        return value;
      }),
    ],
    ['capacity', grouped(capacity, driver, ({ value }) => quantity(value))],
    ['allowMultipleAllocations', allowMultipleAllocations],
  ]);
}
