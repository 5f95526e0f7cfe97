// The rows of the settings matrix on nodes with IPv4, under an operator with scope.namespaces.
import { testMatrix } from "./matrix.ts";

testMatrix("ipv4", ["some"]);
