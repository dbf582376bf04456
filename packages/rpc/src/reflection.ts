/** Answers the questions of gRPC reflection. Loaded at the first one, because descriptors need all of protobuf-es. */
import { createFileRegistry, fromBinary, toBinary, type DescFile } from '@bufbuild/protobuf';
import { FileDescriptorProtoSchema, FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt';
import { status } from '@grpc/grpc-js';
import { descriptors } from './gen/descriptors.js';
import type { ServerReflectionRequest, ServerReflectionResponse } from './gen/grpc/reflection/v1/reflection.js';

type Answer = ServerReflectionResponse['messageResponse'];

const registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, Buffer.from(descriptors, 'base64')));
const encoded = new Map([...registry.files].map((file) => [file, toBinary(FileDescriptorProtoSchema, file.proto)]));

/** @param services The full names of the services that are served. */
export function reflect({ messageRequest: asked }: ServerReflectionRequest, services: readonly string[]): Answer {
  switch (asked?.$case) {
    case 'listServices':
      return { $case: 'listServicesResponse', value: { service: services.map((name) => ({ name })) } };
    case 'fileByFilename':
      return withImports(registry.getFile(asked.value));
    case 'fileContainingSymbol':
      return withImports(fileOf(asked.value));
    // The contracts have no extensions.
    case 'fileContainingExtension':
      return notFound;
    case 'allExtensionNumbersOfType':
      if (registry.getMessage(asked.value) === undefined) return notFound;
      return { $case: 'allExtensionNumbersResponse', value: { baseTypeName: asked.value, extensionNumber: [] } };
    case undefined:
      return refusal(status.INVALID_ARGUMENT, 'The request asks for nothing that this server knows.');
  }
}

const notFound = refusal(status.NOT_FOUND, 'The contracts of this server have no such name.');

function refusal(errorCode: status, errorMessage: string): Answer {
  return { $case: 'errorResponse', value: { errorCode, errorMessage } };
}

/** The registry knows types. A symbol may also be a method or a field. */
function fileOf(symbol: string): DescFile | undefined {
  const type = registry.get(symbol);
  if (type !== undefined) return type.file;
  const dot = symbol.lastIndexOf('.');
  const parent = registry.get(symbol.slice(0, dot));
  const members = parent?.kind === 'service' ? parent.methods : parent?.kind === 'message' ? parent.fields : [];
  return members.some(({ name }) => name === symbol.slice(dot + 1)) ? parent?.file : undefined;
}

function withImports(file: DescFile | undefined): Answer {
  if (file === undefined) return notFound;
  const files = new Set([file]);
  for (const { dependencies } of files) for (const dependency of dependencies) files.add(dependency);
  return { $case: 'fileDescriptorResponse', value: { fileDescriptorProto: [...files].map((of) => encoded.get(of)!) } };
}
