/** gRPC error codes, and their wording in Kubernetes' events. */
import { KontikiError } from '../../lib/errors.ts';

/** The codes, by number. */
export const grpcErrorCodes = [
  'OK',
  'Canceled',
  'Unknown',
  'InvalidArgument',
  'DeadlineExceeded',
  'NotFound',
  'AlreadyExists',
  'PermissionDenied',
  'ResourceExhausted',
  'FailedPrecondition',
  'Aborted',
  'OutOfRange',
  'Unimplemented',
  'Internal',
  'Unavailable',
  'DataLoss',
  'Unauthenticated',
] as const;
export type GrpcErrorCode = (typeof grpcErrorCodes)[number];

export class GrpcError extends KontikiError<GrpcErrorCode> {
  constructor(code: GrpcErrorCode, description: string) {
    super(code, `rpc error: code = ${code} desc = ${description}`, { description });
    this.name = 'GrpcError';
  }
}

export function grpcErrorCode(number: number): GrpcErrorCode {
  return grpcErrorCodes[number] ?? 'Unknown';
}

export function isGrpcError(error: unknown, ...wanted: GrpcErrorCode[]): error is GrpcError {
  return error instanceof GrpcError && (wanted.length === 0 || wanted.includes(error.code));
}

/** The server may have completed the operation, or still be working on it. */
export function isUncertain(error: unknown): boolean {
  return isGrpcError(error, 'Canceled', 'DeadlineExceeded', 'Unavailable', 'Aborted');
}
