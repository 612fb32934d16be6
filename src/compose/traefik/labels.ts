/** Reads a service's Traefik labels. Source: Traefik's documentation, "Docker provider". */
import { isTraefikLabel } from '../names.ts';
import { at, oncePerService } from '../sections/scope.ts';
import { pairsOf, stringOf, type Value } from '../value.ts';

export interface Label {
  /** The whole key, as written. */
  key: string;
  /** What follows the name of the router, service or middleware, as written. */
  path: string;
  text: string;
  value: Value;
}

/** The labels of one router, service or middleware, by their path in lower case. */
export type Settings = ReadonlyMap<string, Label>;

type Section = 'routers' | 'services' | 'middlewares';
export type TraefikLabels = Record<Section, Map<string, Map<string, Label>>> & {
  enable?: Label | undefined;
  unsupported: Label[];
};

export const isOn = (text = ''): boolean => /^(true|t|1)$/i.test(text);

export const traefikLabelsOf = oncePerService(({ fields }): TraefikLabels => {
  const found: TraefikLabels = { routers: new Map(), services: new Map(), middlewares: new Map(), unsupported: [] };
  const labels = [...pairsOf(fields.get('labels')), ...pairsOf(at(fields, 'deploy', 'labels'))]
    .filter(([key]) => isTraefikLabel(key))
    .map(([key, value]): Label => ({ key, path: '', text: stringOf(value), value }));
  const enable = labels.find(({ key }) => /^traefik\.enable$/i.test(key));
  found.enable = enable;
  if (enable && !isOn(enable.text)) return found;

  for (const label of labels) {
    const [, section, name = '', path = ''] =
      /^traefik\.http\.(routers|services|middlewares)\.([^.]+)\.(.+)$/i.exec(label.key) ?? [];
    if (section) {
      const named = found[section.toLowerCase() as Section];
      named.set(name, (named.get(name) ?? new Map<string, Label>()).set(path.toLowerCase(), { ...label, path }));
    } else if (!/^traefik\.(enable|(docker|swarm)\.network)$/i.test(label.key)) found.unsupported.push(label);
  }
  return found;
});
