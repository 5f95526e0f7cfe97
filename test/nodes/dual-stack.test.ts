// Runs the address family tests on a dual-stack Kubernetes cluster, with IPv4 as the primary family.
import { testAddressFamily } from "./address-family.ts";

testAddressFamily("dual");
