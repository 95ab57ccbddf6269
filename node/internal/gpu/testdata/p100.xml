<?xml version="1.0" ?>
<!DOCTYPE nvidia_smi_log SYSTEM "nvsmi_device_v11.dtd">
<nvidia_smi_log>
	<driver_version>510.47.03</driver_version>
	<gpu id="00000000:00:04.0">
		<product_name>Tesla P100-PCIE-16GB</product_name>
		<persistence_mode>Disabled</persistence_mode>
		<mig_mode>
			<current_mig>N/A</current_mig>
			<pending_mig>N/A</pending_mig>
		</mig_mode>
		<mig_devices>
			None
		</mig_devices>
		<uuid>GPU-d3da8716-eaab-75db-efc1-60e88e1cd55e</uuid>
		<ecc_errors>
			<volatile>
				<single_bit>
					<device_memory>0</device_memory>
					<l1_cache>N/A</l1_cache>
					<total>0</total>
				</single_bit>
				<double_bit>
					<device_memory>0</device_memory>
					<l1_cache>N/A</l1_cache>
					<total>0</total>
				</double_bit>
			</volatile>
			<aggregate>
				<single_bit>
					<total>3</total>
				</single_bit>
			</aggregate>
		</ecc_errors>
		<retired_pages>
			<pending_blacklist>No</pending_blacklist>
			<pending_retirement>No</pending_retirement>
		</retired_pages>
		<remapped_rows>N/A</remapped_rows>
		<processes>
		</processes>
	</gpu>

</nvidia_smi_log>
