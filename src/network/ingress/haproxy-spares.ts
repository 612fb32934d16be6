/**
 * haproxy adds backends only by a reload, which parses every certificate again. So its configuration has empty spare backends,
 * and a new backend without rules of its own takes one of them. Pure.
 */
import { asId } from '../../routing/checked.ts';
import type { BackendOptions, RoutedBackend } from '../../routing/model.ts';
import { nginxDefaults } from '../../routing/nginx/defaults.ts';

/** The spare backend that serves each new backend, by the name of that backend. */
export type AssignedSpares = ReadonlyMap<string, string>;

/** The map by which the access log names each backend. */
export const namesMap = 'names.map';

/** A spare takes haproxy 10 KB. */
const sparesMin = 64;

/** The options of an Ingress, an IngressRoute and an Ingress of ingress-nginx that configure nothing. */
const usualOptions: BackendOptions[] = [{}, { mayBeQuiet: true }, nginxDefaults];

const usualOptionsOf = ({ backendOptions: { mayBeQuiet, hsts, bodyBytesMax } }: RoutedBackend) =>
  usualOptions[mayBeQuiet ? 1 : hsts && bodyBytesMax ? 2 : 0];

/** Their number grows with the other backends, so that the reloads cost the same per backend at any size. */
export function spareBackends(others: readonly RoutedBackend[]): RoutedBackend[] {
  const alike = Map.groupBy(others, usualOptionsOf);
  const all = usualOptions.flatMap((options, index) => {
    const count = alike.get(options)?.length ?? 0;
    return index > 0 && count === 0 ? [] : Array.from({ length: sparesMin + Math.floor(count / 2) }, () => options);
  });
  return all.map((backendOptions, index) => ({
    name: asId(`spare_${index + 1}`),
    namespace: '',
    service: '',
    port: 0,
    backendOptions,
  }));
}

/** Other backend names have at least three parts. */
export const isSpare = (backend: string): boolean => /^spare_\d+$/.test(backend);

/** haproxy's metrics, with each assigned spare under the name of its backend, and without the other spares. */
export function withBackendNames(metrics: string, spares: AssignedSpares): string {
  const names = new Map([...spares].map(([name, spare]) => [spare, name]));
  return metrics.replace(/^(\w+\{proxy=")(spare_\d+)(".*\n)/gm, (_, start: string, spare: string, end: string) =>
    names.has(spare) ? `${start}${names.get(spare)}${end}` : '',
  );
}
