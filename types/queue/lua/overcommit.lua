-- This file lets the rest of a script write to a full store, by making its first write a deletion.

call('LPOP', ready, '0')
