/**
 * Allocates devices on a node for all requests of a pod's claims. It backtracks, and never tries two devices that are equivalent
 * for these requests. Pure: trial allocations are undone before it returns.
 */

import { stepsLeft, withStepLimit } from '../../lib/step-limit.ts';
import { type DevicePool, factOf, isUsableOn, type OfferedDevice } from '../../machinery/devices/pools.ts';
import type { DeviceUsage, DeviceUse } from '../../machinery/devices/usage.ts';
import type { DeviceShortage } from '../../machinery/diagnosis/decisions.ts';
import type { DeviceClass, DeviceConstraint, DeviceRequest, ResourceClaim } from '../../machinery/kinds/device-types.ts';
import type { Node } from '../../machinery/kinds/types.ts';
import { toleratesAll } from '../../machinery/pods/tolerations.ts';
import { consumedOf, has } from './capacity.ts';
import { isSelected, SelectorError } from './selectors.ts';

/** The node counts as unsuitable after this many trials. */
const trialsMax = 20_000;
/** Bounds the selectors of all requests for the devices of one node. Beyond it, the allocation fails. */
const selectorStepsMax = 20_000_000;
/** Device limit per claim. */
const resultsMax = 32;

export interface Choice {
  claim: ResourceClaim;
  /** The request's name in results: `gpu`, or `gpu/large` for an alternative. */
  request: string;
  details: Details;
  deviceClass: DeviceClass;
  device: OfferedDevice;
  taking: DeviceUse;
}

export type Details = NonNullable<DeviceRequest['exactly']>;

export interface Offer {
  pools: readonly DevicePool[];
  usage: DeviceUsage;
  deviceClass(name: string): DeviceClass | undefined;
}

/** One way to fulfil a request. */
interface Option {
  claim: ResourceClaim;
  request: string;
  details: Details;
  deviceClass: DeviceClass;
  candidates: OfferedDevice[];
  constraints: readonly DeviceConstraint[];
}

/** The devices for all claims, or the request that cannot be satisfied. The classes must exist. Adds the selectors' steps to `spent`. */
export function allocate(
  claims: readonly ResourceClaim[],
  node: Pick<Node, 'metadata'>,
  offer: Offer,
  spent = { steps: 0 },
): Choice[] | DeviceShortage {
  return new Search(claims, node, offer, spent).run();
}

class Search {
  readonly #offer: Offer;
  readonly #devices: OfferedDevice[];
  readonly #requests: Option[][];
  readonly #chosen: Choice[] = [];
  readonly #forms = new Map<OfferedDevice, string>();
  /** The furthest request that the search has reached. */
  #furthest = 0;
  #trials = 0;
  #error: { option: Option; message: string } | undefined;

  constructor(claims: readonly ResourceClaim[], node: Pick<Node, 'metadata'>, offer: Offer, spent: { steps: number }) {
    this.#offer = offer;
    const pools = offer.pools.filter(({ isComplete }) => isComplete);
    this.#devices = pools.flatMap(({ devices }) => devices.filter((device) => isUsableOn(device, node)));
    // Prefer devices that need no preparation.
    this.#devices.sort((a, b) => Number(waits(a)) - Number(waits(b)));
    this.#requests = claims.flatMap((claim) =>
      (claim.spec.devices?.requests ?? []).map((request) => this.#optionsOf(claim, request)),
    );
    const options = this.#requests.flat();
    const message = `the selectors take more than ${selectorStepsMax} steps for the devices of a node; use fewer or simpler ones`;
    spent.steps += withStepLimit(
      selectorStepsMax,
      () => {
        this.#findCandidates(options);
        return selectorStepsMax - stepsLeft();
      },
      () => {
        this.#error ??= { option: options[0] as Option, message };
        return selectorStepsMax;
      },
    );
  }

  run(): Choice[] | DeviceShortage {
    // Must run before any trial allocation.
    for (const { candidates } of this.#requests.flat()) for (const device of candidates) this.#formOf(device);
    const found = this.#error === undefined && this.#next(0);
    for (const { taking, details } of this.#chosen) if (!details.adminAccess) this.#offer.usage.change(taking, -1);
    return found ? this.#chosen : this.#shortage();
  }

  #optionsOf(claim: ResourceClaim, { name, exactly, firstAvailable = [] }: DeviceRequest): Option[] {
    const forms: [string, Details][] = exactly ? [[name, exactly]] : firstAvailable.map((one) => [`${name}/${one.name}`, one]);
    return forms.map(([request, details]) => {
      const constraints = (claim.spec.devices?.constraints ?? []).filter(
        ({ requests }) => !requests?.length || requests.includes(name) || requests.includes(request),
      );
      const deviceClass = this.#offer.deviceClass(details.deviceClassName) as DeviceClass;
      return { claim, request, details, deviceClass, constraints, candidates: [] };
    });
  }

  #findCandidates(options: readonly Option[]): void {
    for (const option of options) {
      try {
        option.candidates = this.#devices.filter((device) => matches(device, option));
      } catch (error) {
        if (!(error instanceof SelectorError)) throw error;
        this.#error ??= { option, message: error.message };
      }
    }
  }

  #next(at: number): boolean {
    this.#furthest = Math.max(this.#furthest, at);
    const options = this.#requests[at];
    if (!options) return true;
    return options.some((option) => {
      const { details, candidates } = option;
      if (details.allocationMode !== 'All') return this.#pick(option, 0, Number(details.count ?? 1), at);
      const before = this.#chosen.length;
      // `all` includes tainted devices.
      if (candidates.length > 0 && candidates.every((device) => this.#take(option, device)) && this.#next(at + 1)) return true;
      while (this.#chosen.length > before) this.#giveBack();
      return false;
    });
  }

  /** Picks `count` devices from index `start` on, then those of the remaining requests. */
  #pick(option: Option, start: number, count: number, at: number): boolean {
    if (count === 0) return this.#next(at + 1);
    const { candidates } = option;
    const tried = new Set<string>();
    for (let index = start; index <= candidates.length - count; index++) {
      const device = candidates[index] as OfferedDevice;
      const form = this.#formOf(device);
      if (tried.has(form) || ++this.#trials > trialsMax) continue;
      if (!this.#take(option, device)) continue;
      if (this.#pick(option, index + 1, count - 1, at)) return true;
      this.#giveBack();
      tried.add(form);
    }
    return false;
  }

  #take(option: Option, device: OfferedDevice): boolean {
    const { claim, details } = option;
    if (this.#chosen.filter((choice) => choice.claim === claim).length >= resultsMax) return false;
    if (!isTolerated(device, details)) return false;
    const taking = takingFor(device, details);
    if (!details.adminAccess && !this.#offer.usage.fits(taking)) return false;
    if (!option.constraints.every((constraint) => this.#satisfies(constraint, option, device))) return false;
    if (!details.adminAccess) this.#offer.usage.change(taking, 1);
    const { request, deviceClass } = option;
    this.#chosen.push({ claim, request, details, deviceClass, device, taking });
    return true;
  }

  #giveBack(): void {
    const { taking, details } = this.#chosen.pop() as Choice;
    if (!details.adminAccess) this.#offer.usage.change(taking, -1);
  }

  #satisfies(constraint: DeviceConstraint, { claim }: Option, device: OfferedDevice): boolean {
    const { requests = [], matchAttribute, distinctAttribute } = constraint;
    const name = matchAttribute ?? distinctAttribute ?? '';
    const value = attributeOf(device, name);
    if (value === undefined) return false;
    const others = this.#chosen.filter(
      (choice) =>
        choice.claim === claim &&
        (requests.length === 0 || requests.includes(choice.request) || requests.includes(choice.request.split('/')[0] as string)),
    );
    return others.every((choice) => (attributeOf(choice.device, name) === value) === (matchAttribute !== undefined));
  }

  /** Equivalence key: if one device fails for these requests, so does any other with the same key. */
  #formOf(device: OfferedDevice): string {
    const known = this.#forms.get(device);
    if (known !== undefined) return known;
    const options = this.#requests.flat();
    const names = options.flatMap(({ constraints }) =>
      constraints.map(({ matchAttribute, distinctAttribute }) => matchAttribute ?? distinctAttribute ?? ''),
    );
    const shared = device.device.allowMultipleAllocations || device.consumes.size > 0;
    const form = JSON.stringify([
      options.map(({ candidates }) => (candidates.includes(device) ? 1 : 0)),
      names.map((name) => attributeOf(device, name)),
      shared ? device.id : this.#offer.usage.fits({ id: device.id, offered: device, consumed: undefined }),
      device.taints,
    ]);
    this.#forms.set(device, form);
    return form;
  }

  #shortage(): DeviceShortage {
    const option = this.#error?.option ?? (this.#requests[this.#furthest]?.[0] as Option);
    const { claim, request, details, candidates } = option;
    const tolerated = candidates.filter((device) => isTolerated(device, details));
    const free = tolerated.filter((device) => this.#offer.usage.fits(takingFor(device, details)));
    return {
      claim: claim.metadata.name,
      request,
      deviceClass: details.deviceClassName,
      matching: candidates.length,
      free: details.adminAccess ? tolerated.length : free.length,
      tainted: candidates.length - tolerated.length,
      wanted: details.allocationMode === 'All' ? 'all' : Number(details.count ?? 1),
      incomplete: this.#offer.pools.some(({ isComplete }) => !isComplete),
      ...(this.#error && { error: this.#error.message }),
    };
  }
}

const waits = ({ device }: OfferedDevice): boolean => (device.bindingConditions?.length ?? 0) > 0;

/** Throws SelectorError. */
function matches(offered: OfferedDevice, { details, deviceClass }: Option): boolean {
  const { device, driver } = offered;
  if (!isSelected(offered, deviceClass.spec.selectors) || !isSelected(offered, details.selectors)) return false;
  const request = details.capacity?.requests;
  return device.allowMultipleAllocations ? consumedOf(offered, request) !== undefined : has(device.capacity, driver, request);
}

function isTolerated({ taints }: OfferedDevice, { tolerations }: Details): boolean {
  return taints.every(({ key, value, effect }) => {
    const isBlocking = effect === 'NoSchedule' || effect === 'NoExecute';
    return !isBlocking || toleratesAll(tolerations, { key, effect, ...(value === undefined ? {} : { value }) });
  });
}

function takingFor(offered: OfferedDevice, { capacity }: Details): DeviceUse {
  const consumed = offered.device.allowMultipleAllocations ? consumedOf(offered, capacity?.requests) : undefined;
  return { id: offered.id, offered, consumed };
}

/** A key that is equal for equal values of one type. */
function attributeOf({ device, driver }: OfferedDevice, name: string): string | undefined {
  const attribute = factOf(device.attributes, name, driver);
  if (!attribute) return undefined;
  const [type, value] = Object.entries(attribute)[0] ?? [];
  return `${type} ${value}`;
}
