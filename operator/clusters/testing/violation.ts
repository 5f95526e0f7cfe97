/** Thrown when the operator violates a safety invariant. */
export class Violation extends Error {
  override readonly name = "Violation";
}
