// Runs the address family tests on an IPv6-only Kubernetes cluster.
import { testAddressFamily } from "./address-family.ts";

testAddressFamily("ipv6");
