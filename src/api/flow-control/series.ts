/** Statistics per FlowSchema and priority level, for metrics and debug pages. */
import { apiMetrics } from '../../machinery/metrics/declarations.ts';
import { Distribution } from '../../machinery/metrics/distribution.ts';
import { headOf, labelsText } from '../../machinery/metrics/text.ts';
import type { Refusal } from './seats.ts';

const secondsBounds = [0, 0.005, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 30];
const seatsBounds = [1, 2, 4, 10, 30, 100];

/** Why a request never started. */
export type Reason = Refusal | 'time-out' | 'cancelled';

export class FlowSeries {
  readonly level: string;
  readonly schema: string;
  dispatched = 0;
  waiting = 0;
  executing = 0;
  seats = 0;
  readonly rejected = new Map<Reason, number>();
  readonly waited = { true: new Distribution(secondsBounds), false: new Distribution(secondsBounds) };
  readonly executed = { regular: new Distribution(secondsBounds), watch: new Distribution(secondsBounds) };
  readonly width = new Distribution(seatsBounds);

  constructor(level: string, schema: string) {
    this.level = level;
    this.schema = schema;
  }

  began(width: number): void {
    this.dispatched++;
    this.executing++;
    this.seats += width;
    this.width.observe(width);
  }

  /** `type`: a watch holds its seats only for its initial events. */
  ended(width: number, type: 'regular' | 'watch', seconds: number): void {
    this.executing--;
    this.seats -= width;
    this.executed[type].observe(seconds);
  }

  refused(reason: Reason): void {
    this.rejected.set(reason, (this.rejected.get(reason) ?? 0) + 1);
  }
}

export interface LevelFigures {
  name: string;
  nominal: number;
  lower: number;
  upper: number;
  current: number;
}

/** Prometheus' text format. */
export function flowMetricsText(levels: readonly LevelFigures[], all: readonly FlowSeries[]): string {
  const m = apiMetrics;
  const labels = ({ level, schema }: FlowSeries, more = {}) =>
    labelsText({ priority_level: level, flow_schema: schema, ...more });
  const line = (name: string, text: string, value: number) => `${name}{${text}} ${value}\n`;
  let text = '';
  for (const [metric, value] of [
    [m.apiserver_flowcontrol_nominal_limit_seats, 'nominal'],
    [m.apiserver_flowcontrol_lower_limit_seats, 'lower'],
    [m.apiserver_flowcontrol_upper_limit_seats, 'upper'],
    [m.apiserver_flowcontrol_current_limit_seats, 'current'],
  ] as const) {
    text += headOf(metric);
    for (const level of levels) text += line(metric.name, labelsText({ priority_level: level.name }), level[value]);
  }
  for (const [metric, value] of [
    [m.apiserver_flowcontrol_dispatched_requests_total, 'dispatched'],
    [m.apiserver_flowcontrol_current_inqueue_requests, 'waiting'],
    [m.apiserver_flowcontrol_current_executing_requests, 'executing'],
    [m.apiserver_flowcontrol_current_executing_seats, 'seats'],
  ] as const) {
    text += headOf(metric);
    for (const each of all) text += line(metric.name, labels(each), each[value]);
  }
  const rejected = m.apiserver_flowcontrol_rejected_requests_total;
  text += headOf(rejected);
  for (const each of all) {
    for (const [reason, count] of each.rejected) text += line(rejected.name, labels(each, { reason }), count);
  }
  const waited = m.apiserver_flowcontrol_request_wait_duration_seconds;
  text += headOf(waited);
  for (const each of all) {
    for (const execute of ['true', 'false'] as const) text += each.waited[execute].lines(waited, labels(each, { execute }));
  }
  const executed = m.apiserver_flowcontrol_request_execution_seconds;
  text += headOf(executed);
  for (const each of all) {
    for (const type of ['regular', 'watch'] as const) text += each.executed[type].lines(executed, labels(each, { type }));
  }
  const width = m.apiserver_flowcontrol_work_estimated_seats;
  text += headOf(width);
  for (const each of all) text += each.width.lines(width, labels(each));
  return text;
}
