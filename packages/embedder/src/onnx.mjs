/** Writes a model in the ONNX format, which is protobuf. The numbers of the fields are those of onnx.proto. */

const elementTypes = { Float32Array: 1, Int8Array: 3, BigInt64Array: 7 };
const attributeTypes = { float: 1, int: 2, ints: 7 };

/** A graph of the operators of set 17. Values are known by their names. */
export class Graph {
  #fields = [];
  #values = 0;

  /** Declares numbers that each run is given. */
  input(name, Numbers = BigInt64Array) {
    this.#fields.push(field(11, declared(name, elementTypes[Numbers.name])));
    return name;
  }

  constant(numbers, shape = [numbers.length]) {
    const name = this.#name();
    const bytes = Buffer.from(numbers.buffer, numbers.byteOffset, numbers.byteLength);
    const sizes = shape.map((size) => field(1, size));
    const type = elementTypes[numbers.constructor.name];
    this.#fields.push(field(5, [...sizes, field(2, type), field(8, name), field(9, bytes)]));
    return name;
  }

  /** Applies an operator that has one result. */
  apply(operator, inputs, attributes) {
    return this.applyMany(operator, 1, inputs, attributes)[0];
  }

  applyMany(operator, count, inputs, attributes = {}) {
    const results = Array.from({ length: count }, () => this.#name());
    this.#fields.push(
      field(1, [
        ...inputs.map((name) => field(1, name)),
        ...results.map((name) => field(2, name)),
        field(4, operator),
        ...Object.entries(attributes).map(([name, value]) => field(5, attribute(name, value))),
      ]),
    );
    return results;
  }

  /** The model that computes this value. */
  modelOf(output) {
    const graph = [...this.#fields, field(2, 'graph'), field(12, declared(output, elementTypes.Float32Array))];
    return Buffer.concat([field(1, 8), field(7, graph), field(8, [field(2, 17)])].flat());
  }

  #name() {
    return `v${this.#values++}`;
  }
}

function declared(name, type) {
  return [field(1, name), field(2, [field(1, [field(1, type)])])];
}

function attribute(name, value) {
  if (Array.isArray(value))
    return [field(1, name), ...value.map((item) => field(8, item)), field(20, attributeTypes.ints)];
  if (Number.isInteger(value)) return [field(1, name), field(3, value), field(20, attributeTypes.int)];
  const float = Buffer.of((2 << 3) | 5, 0, 0, 0, 0);
  float.writeFloatLE(value, 1);
  return [field(1, name), float, field(20, attributeTypes.float)];
}

/** A field with a whole number from 0, a text, bytes, or a list of further fields. It is a list of pieces, so that weights are not copied. */
function field(number, value) {
  if (typeof value === 'number') return [Buffer.from([...varint(number << 3), ...varint(value)])];
  const pieces = Array.isArray(value) ? value.flat() : [typeof value === 'string' ? Buffer.from(value) : value];
  const length = pieces.reduce((sum, piece) => sum + piece.length, 0);
  return [Buffer.from([...varint((number << 3) | 2), ...varint(length)]), ...pieces];
}

function varint(value) {
  return value < 128 ? [value] : [(value & 127) | 128, ...varint(value >>> 7)];
}
