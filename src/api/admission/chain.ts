/** Runs the admission plugins in order: mutating ones, then validation, then validating ones. */
import { assert } from '../../lib/assert.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { internalError } from '../../machinery/values/status.ts';
import type { NamedTarget } from '../requests/types.ts';
import type { AdmissionContext, AdmissionPlugin, AdmissionRequest } from './types.ts';

export class AdmissionChain {
  readonly #mutating: readonly (AdmissionPlugin & Required<Pick<AdmissionPlugin, 'mutate'>>)[];
  readonly #validating: readonly (AdmissionPlugin & Required<Pick<AdmissionPlugin, 'validate'>>)[];
  readonly #choosy: readonly (AdmissionPlugin & Required<Pick<AdmissionPlugin, 'needsRecent'>>)[];

  constructor(plugins: readonly AdmissionPlugin[]) {
    this.#mutating = plugins.filter((plugin) => plugin.mutate !== undefined) as never;
    this.#validating = plugins.filter((plugin) => plugin.validate !== undefined) as never;
    this.#choosy = plugins.filter((plugin) => plugin.needsRecent !== undefined) as never;
  }

  /**
   * Returns the mutated object after at most two passes; changes in the second pass trigger no reinvocation. `settle` restores
   * defaults and server-owned fields after each change. Rejects with the StatusError of the first plugin that denies.
   */
  async mutate(request: AdmissionRequest, context: AdmissionContext, settle: (object: KubeObject) => void): Promise<KubeObject> {
    await context.turns.afterStep(request.target.lane);
    let changed = await this.#change(request, context);
    if (request.again) changed = (await this.#change(request, context)) || changed;
    assert(request.object, 'admission returned no object');
    // Fields that a webhook adds to a custom resource are pruned by its schema, like those from a caller.
    const [error] = (request.again && request.target.resolved.version.decode?.(request.object).errors) || [];
    if (error) throw internalError(error);
    if (changed) settle(request.object);
    await context.turns.afterStep(request.target.lane);
    return request.object;
  }

  async #change(request: AdmissionRequest, context: AdmissionContext): Promise<boolean> {
    let requested = false;
    for (const plugin of this.#mutating) {
      if (!plugin.handles(request)) continue;
      await plugin.mutate(request, context);
      requested = true;
    }
    return requested;
  }

  /** Whether a write to this target must start with recent state. */
  needsRecent(target: NamedTarget): boolean {
    return this.#choosy.some((plugin) => plugin.needsRecent(target));
  }

  /** Admits writes that do not change an object: deletions and subresources such as Binding. */
  async admit(request: AdmissionRequest, context: AdmissionContext): Promise<void> {
    await this.#change(request, context);
    await this.validate(request, context);
  }

  async validate(request: AdmissionRequest, context: AdmissionContext): Promise<void> {
    await context.turns.afterStep(request.target.lane);
    for (const plugin of this.#validating) {
      if (plugin.handles(request)) await plugin.validate(request, context);
    }
  }
}
